// This program does what "sc control serf paramchange" does on Windows. Wine's sc lacks it.
#include <windows.h>

int main(void) {
	SERVICE_STATUS status;
	SC_HANDLE service = OpenServiceA(OpenSCManagerA(NULL, NULL, SC_MANAGER_CONNECT), "serf", SERVICE_PAUSE_CONTINUE);
	return !ControlService(service, SERVICE_CONTROL_PARAMCHANGE, &status);
}
