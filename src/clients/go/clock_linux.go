package holdfast

import (
	"syscall"
	"unsafe"
)

const clockBoottime = 7

// now reads CLOCK_BOOTTIME, because Go's monotonic clock stands still during a suspend.
func now() instant {
	var ts syscall.Timespec
	_, _, errno := syscall.RawSyscall(
		syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&ts)), 0,
	)
	if errno != 0 {
		panic("holdfast: cannot read CLOCK_BOOTTIME: " + errno.Error())
	}
	return instant(ts.Nano())
}
