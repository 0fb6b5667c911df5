"""A checkout with the real scripts that build and test, in which small shell scripts stand in for what they call."""
import os
import shutil
import subprocess
import tempfile

from support.harness import ROOT

REAL = (".ci/run", ".ci/allowed-skips.txt", "tests/run.sh", "tests/contain.py", "packaging/compile.sh",
        "examples/quickstart.sh")
PASSES = 'echo "1 passed, 0 failed"'


class Checkout:
    """Each stand-in writes its name and arguments to the file `calls`."""

    def __init__(self):
        self.root = os.path.realpath(tempfile.mkdtemp(prefix="weir-test-"))
        for name in REAL:
            os.makedirs(os.path.dirname(self.path(name)), exist_ok=True)
            shutil.copy(os.path.join(ROOT, name), self.path(name))
        os.mkdir(self.path("tmp"))
        self.write("calls", "")
        self.env = {"PATH": self.path("bin") + ":" + os.environ["PATH"], "TMPDIR": self.path("tmp"), "TOP": self.root}
        self.stand_in("packaging/install-deps.sh")
        self.stand_in("bin/cmake", 'mkdir -p "build/$2"')
        self.ninja()
        self.env["BUILD_SYSTEM_ROOT"] = self.root
        self.machine(cores=2, free_mb=8000)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        shutil.rmtree(self.root)

    def path(self, name):
        return os.path.join(self.root, name)

    def read(self, name):
        with open(self.path(name)) as file:
            return file.read()

    def write(self, name, text):
        os.makedirs(os.path.dirname(self.path(name)), exist_ok=True)
        with open(self.path(name), "w") as file:
            file.write(text)

    def stand_in(self, name, script=""):
        script = f'echo "{os.path.basename(name)} $*" >>"$TOP/calls"\n{script}\n'
        if name.endswith(".py"):
            self.write(name, f"import os, sys\nos.execvp('bash', ['bash', '-c', {script!r}, *sys.argv])\n")
        else:
            self.write(name, "#!/bin/bash\n" + script)
        os.chmod(self.path(name), 0o755)

    def ninja(self, script="", steps=("main.cc.o",)):
        """A dry run lists the steps. A build runs the script, in which $4 is the number of jobs."""
        self.write("steps", "".join(f"[1/9] Building CXX object {step}\n" for step in steps))
        self.stand_in("bin/ninja", f'[ "$5" != -n ] || exec cat "$TOP/steps"\n{script}')

    def machine(self, cores, free_mb):
        self.stand_in("bin/nproc", f"echo {cores}")
        self.write("proc/meminfo", f"MemTotal: 99999999 kB\nMemFree: 1000 kB\nMemAvailable: {free_mb * 1024} kB\n")

    def calls(self, program):
        return [line.partition(" ")[2] for line in self.read("calls").splitlines() if line.startswith(program + " ")]

    def run(self, script, *arguments, **env):
        """Returns the exit code and the output. It waits for every process that holds the output open."""
        done = subprocess.run([self.path(script), *arguments], cwd=self.root, env=self.env | env, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300)
        return done.returncode, done.stdout
