package procgroup

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

// members is the job object of a program. Closing it leaves the processes running.
type members struct {
	job   windows.Handle // 0 if Windows has refused it; then only the first process can be killed
	first *os.Process
}

var resumeProcess = windows.NewLazySystemDLL("ntdll.dll").NewProc("NtResumeProcess")

// start starts cmd suspended, so that it creates no process before it is in the job.
func start(cmd *exec.Cmd) (*members, error) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.CreationFlags |= windows.CREATE_SUSPENDED
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	m := &members{first: cmd.Process}
	var resumeErr error
	err := cmd.Process.WithHandle(func(process uintptr) {
		m.job = newJob(windows.Handle(process))
		if status, _, _ := resumeProcess.Call(process); status != 0 {
			resumeErr = windows.NTStatus(status)
		}
	})
	if err = errors.Join(err, resumeErr); err != nil {
		m.kill()
		m.close()
		_ = cmd.Wait()
		return nil, err
	}
	return m, nil
}

// newJob returns a job that contains process, or 0. A process can still ask to start outside of it,
// as a daemon starts its own session.
func newJob(process windows.Handle) windows.Handle {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return 0
	}
	var limits windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	defer pin(&limits)()
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_BREAKAWAY_OK
	_, err = windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(&limits)), uint32(unsafe.Sizeof(limits)))
	if err != nil || windows.AssignProcessToJobObject(job, process) != nil {
		_ = windows.CloseHandle(job)
		return 0
	}
	return job
}

// pin keeps a value from moving while its address is passed as an integer.
func pin(pointer any) (unpin func()) {
	var p runtime.Pinner
	p.Pin(pointer)
	return p.Unpin
}

// terminate kills immediately: Windows has no signal that asks a program without a window to exit.
func (m *members) terminate() { m.kill() }

func (m *members) kill() {
	if windows.TerminateJobObject(m.job, 1) != nil {
		_ = m.first.Kill()
	}
}

// running returns the IDs of up to listedMax processes of the job.
func (m *members) running() (pids []int) {
	const listedMax = 256
	var list struct {
		assigned, listed uint32
		ids              [listedMax]uintptr
	}
	defer pin(&list)()
	if m.job != 0 { // 0 would mean the job of the agent
		// If there are more processes, the call fails, but fills the list.
		_ = windows.QueryInformationJobObject(m.job, windows.JobObjectBasicProcessIdList,
			uintptr(unsafe.Pointer(&list)), uint32(unsafe.Sizeof(list)), nil)
	}
	for _, id := range list.ids[:min(list.listed, listedMax)] {
		pids = append(pids, int(id))
	}
	return pids
}

func (m *members) anyRecent() bool { return len(m.running()) > 0 }

func (m *members) close() { _ = windows.CloseHandle(m.job) }

// MayHaveWriter returns true: a query of the pipe would wait for a read that is in progress.
func MayHaveWriter(*os.File) bool { return true }

// unread returns an empty reader, because a read of the pipe could block.
func unread(*os.File) io.Reader { return io.MultiReader() }

// Discard does nothing: a process that writes to a closed pipe gets an error, but is not killed.
func Discard(...*os.File) {}

// Abandon does nothing, like Discard.
func Abandon(*os.File) {}
