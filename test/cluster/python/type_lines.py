"""Types lines into an interactive shell in a terminal of its own, each after the prompt READY>.

Usage: type_lines.py LINES COMMAND...
LINES is a JSON array. Each line must make the shell print DONE, and the last must end the shell.
"""

import json
import os
import pty
import sys


def main() -> int:
    lines, *command = sys.argv[1:]
    pid, terminal = pty.fork()
    if pid == 0:
        os.execvp(command[0], command)
    left = json.loads(lines)
    shown = b"DONE"
    while True:
        try:
            chunk = os.read(terminal, 65536)
        except OSError:  # EIO: nobody has the terminal open any more
            break
        if not chunk:
            break
        sys.stdout.buffer.write(chunk)
        shown += chunk
        if left and b"READY>" in shown.partition(b"DONE")[2]:
            shown = b""
            os.write(terminal, left.pop(0).encode())
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) & 0xFF


sys.exit(main())
