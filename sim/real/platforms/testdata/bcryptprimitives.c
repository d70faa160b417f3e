// This library supplies three things that Go needs and Wine 8 lacks. Go loads it for the first one.
#include <winsock2.h>
#include <windows.h>
#include <ntsecapi.h>
#include <winternl.h>

__declspec(dllexport) BOOL WINAPI ProcessPrng(PBYTE data, SIZE_T size) { return RtlGenRandom(data, size); }

// Go turns off reports of expired packets on each UDP socket. Wine never makes these reports.
static int WSAAPI ioctl(SOCKET s, DWORD code, void *in, DWORD inSize, void *out, DWORD outSize, DWORD *returned,
		WSAOVERLAPPED *overlapped, LPWSAOVERLAPPED_COMPLETION_ROUTINE done) {
	if (code == _WSAIOW(IOC_VENDOR, 15)) // SIO_UDP_NETRESET
		return 0;
	return WSAIoctl(s, code, in, inSize, out, outSize, returned, overlapped, done);
}

// Go recognises a service by its parent, services.exe in session 0. Wine has only session 1.
static NTSTATUS NTAPI query(SYSTEM_INFORMATION_CLASS class, void *out, ULONG size, ULONG *returned) {
	NTSTATUS status = NtQuerySystemInformation(class, out, size, returned);
	if (status || class != SystemProcessInformation)
		return status;
	for (SYSTEM_PROCESS_INFORMATION *p = out;; p = (void *)((BYTE *)p + p->NextEntryOffset)) {
		(&p->HandleCount)[1] = 0; // the session, which has no name in the header
		if (!p->NextEntryOffset)
			return 0;
	}
}

static FARPROC WINAPI lookUp(HMODULE module, LPCSTR name) {
	if (!IS_INTRESOURCE(name) && !lstrcmpA(name, "WSAIoctl"))
		return (FARPROC)ioctl;
	if (!IS_INTRESOURCE(name) && !lstrcmpA(name, "NtQuerySystemInformation"))
		return (FARPROC)query;
	return GetProcAddress(module, name);
}

// DllMain replaces GetProcAddress in the imports of the program, which finds these functions with it.
BOOL WINAPI DllMain(HINSTANCE self, DWORD reason, void *unused) {
	if (reason != DLL_PROCESS_ATTACH)
		return TRUE;
	BYTE *base = (BYTE *)GetModuleHandleA(NULL);
	IMAGE_NT_HEADERS *headers = (void *)(base + ((IMAGE_DOS_HEADER *)base)->e_lfanew);
	IMAGE_IMPORT_DESCRIPTOR *library = (void *)(base + headers->OptionalHeader.DataDirectory[IMAGE_DIRECTORY_ENTRY_IMPORT].VirtualAddress);
	FARPROC original = GetProcAddress(GetModuleHandleA("kernel32"), "GetProcAddress");
	for (; library->Name; library++)
		for (FARPROC *entry = (void *)(base + library->FirstThunk); *entry; entry++) {
			DWORD old;
			if (*entry == original && VirtualProtect(entry, sizeof *entry, PAGE_READWRITE, &old))
				*entry = (FARPROC)lookUp;
		}
	return TRUE;
}
