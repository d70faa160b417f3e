// "nap FILE" appends a byte to the file and runs for long. "nap FILE leave" starts that in the
// background, and exits.
#include <stdio.h>
#include <sys/stat.h>
#include <windows.h>

static long size(const char *path) {
	struct stat s;
	return stat(path, &s) ? 0 : s.st_size;
}

int main(int argc, char **argv) {
	if (argc > 2) {
		char command[MAX_PATH];
		snprintf(command, sizeof command, "nap.exe %s", argv[1]);
		long before = size(argv[1]);
		WinExec(command, SW_HIDE);
		while (size(argv[1]) == before)
			Sleep(10);
		return 0;
	}
	FILE *file = fopen(argv[1], "ab");
	fputc('x', file);
	fclose(file);
	Sleep(600000);
}
