"""Real programs that run next to a server in tests, such as PostgreSQL and nginx, and certificates for them.

Every test asks here whether such a neighbour is installed, and is skipped if it is not. For the page's tests,
`python3 -m support.neighbours PROGRAM PACKAGE` prints a program's path, or fails with the reason. With only the word
`postgres`, it prints the folder of that server's programs.
"""
import contextlib
import glob
import os
import shutil
import socket
import subprocess
import sys

from support.harness import Skip, free_ports, wait_for

HOST = "weir.example.com"


def found(path, name, package):
    if not path:
        raise Skip(f"{name} is not installed (Debian package {package})")
    return path


def program(name, package):
    return found(shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin"), name, package)


def postgres_programs():
    """The folder with the server's programs. The client's package has that folder too, but no initdb in it."""
    paths = glob.glob(os.environ.get("POSTGRES_BIN", "/usr/lib/postgresql/*/bin") + "/initdb")
    return os.path.dirname(found(max(paths, default=None), "PostgreSQL", "postgresql"))


def rsyslog_for_elasticsearch():
    found(glob.glob("/usr/lib/*/rsyslog/omelasticsearch.so"), "omelasticsearch", "rsyslog-elasticsearch")
    return program("rsyslogd", "rsyslog")


def python_with(module, package):
    """Debian's Python, because another one does not see Debian's packages."""
    python = "/usr/bin/python3"
    looks = f"import importlib.util, sys; sys.exit(not importlib.util.find_spec('{module}'))"  # An import is slow.
    has_it = os.path.exists(python) and not subprocess.run([python, "-c", looks]).returncode
    return found(has_it and python, module, package)


def certificate(folder, name="server", host=HOST, days=2):
    """Paths of a new self-signed certificate for `host` and 127.0.0.1, and of its key."""
    cert, key = (os.path.join(folder, name + end) for end in (".crt", ".key"))
    subprocess.run([program("openssl", "openssl"), "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:P-256", "-nodes", "-days", str(days), "-subj", f"/CN={host}", "-addext",
                    f"subjectAltName=DNS:{host},IP:127.0.0.1", "-out", cert, "-keyout", key],
                   check=True, capture_output=True)
    return cert, key


def free_port():
    return free_ports(1)[0]


def accepts(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextlib.contextmanager
def running(command, port):
    """Runs a program that listens on `port`."""
    with subprocess.Popen(command, stdin=subprocess.DEVNULL) as child:
        try:
            wait_for(lambda: child.poll() is not None or accepts(port), f"{command[0]} listens")
            assert child.poll() is None, f"{command[0]} ended with {child.returncode}"
            yield child
        finally:
            child.terminate()


def nginx(folder, http, port):
    """nginx with `http` as its http block, and all its files in `folder`."""
    path = os.path.join(folder, "nginx.conf")
    temporary = "".join(f"{kind}_temp_path {folder}/{kind};"
                        for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    with open(path, "w") as f:
        f.write(f"daemon off; master_process off; pid {folder}/nginx.pid; events {{}}\n"
                f"http {{ access_log off; {temporary}\n{http}\n}}\n")
    return running([program("nginx", "nginx-light"), "-e", f"{folder}/nginx.log", "-c", path], port)


def curl(url, *words):
    """Status and body. HOST stands for 127.0.0.1."""
    port = url.split("/")[2].rsplit(":", 1)[1]
    done = subprocess.run([program("curl", "curl"), "-sS", "--noproxy", "*", "--max-time", "30", "--resolve",
                           f"{HOST}:{port}:127.0.0.1", "-w", "%{http_code}", *words, url],
                          capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return int(done.stdout[-3:]), done.stdout[:-3]


if __name__ == "__main__":
    try:
        print(postgres_programs() if sys.argv[1:] == ["postgres"] else program(*sys.argv[1:]))
    except Skip as why:
        sys.exit(str(why))
