"""Real programs that run next to a server in tests (nginx, rsyslog), and certificates for them."""
import contextlib
import os
import shutil
import socket
import subprocess

from harness import Skip, wait_for

HOST = "weir.example.com"


def program(name, package):
    path = shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin")
    if path is None:
        raise Skip(f"{name} is not installed (Debian package {package})")
    return path


def certificate(folder, name="server", host=HOST, days=2):
    """Paths of a new self-signed certificate for `host` and 127.0.0.1, and of its key."""
    cert, key = (os.path.join(folder, name + end) for end in (".crt", ".key"))
    subprocess.run([program("openssl", "openssl"), "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:P-256", "-nodes", "-days", str(days), "-subj", f"/CN={host}", "-addext",
                    f"subjectAltName=DNS:{host},IP:127.0.0.1", "-out", cert, "-keyout", key],
                   check=True, capture_output=True)
    return cert, key


def free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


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
