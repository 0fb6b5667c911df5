#!/usr/bin/env python3
"""The packages for arm64, emulated on x86-64. usage: arm64.py FOLDER-WITH-BOTH-PACKAGES X86-WEIR [name-part ...]

Run it in the checkout where `packaging/build.sh --arch arm64` made them. The server starts its own program again for
each query worker, so the kernel must hand arm64 programs to qemu: install qemu-user-binfmt. qemu-user-static does not
serve, because the tests set the clock back with a library that they preload into qemu.
QEMU_PAGESIZE=65536 in the environment gives the pages that some arm64 kernels have.
"""
import glob
import os
import subprocess
import sys
import tempfile

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "tests", "system"))

from support import harness  # noqa: E402
from support.scripts import run_all  # noqa: E402
from support.three_nodes import Cluster  # noqa: E402

# The quickstart's answers, released data, and what depends on the signedness of char or on floating point.
SYSTEM_TESTS = ("test_example_file_equals or test_released.py or test_values.py or test_typed_expressions.py or "
                "test_everyday_sql.py")


def output(*command: str) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def package(pattern: str) -> str:
    [found] = glob.glob(os.path.join(sys.argv[1], pattern))
    return found


def test_the_program_of_the_package_answers_sql() -> None:
    deb = package("*_arm64.deb")
    assert output("dpkg-deb", "-f", deb, "Architecture") == "arm64"
    libraries = {"QEMU_LD_PREFIX": os.path.join(ROOT, "build", "package-arm64", "root")}
    portable = harness.WEIR
    with tempfile.TemporaryDirectory() as folder:
        output("dpkg-deb", "-x", deb, folder)
        harness.WEIR = f"{folder}/usr/bin/weir"
        try:
            with harness.Server(env=libraries) as server:
                assert server.post("test", '{"n":41}')[1]["accepted"] == 1
                assert server.sql("SELECT payload ->> '$.n' + 1 FROM test") == [[42]]
        finally:
            harness.WEIR = portable


def test_a_cluster_refuses_a_node_of_another_architecture() -> None:
    portable = harness.WEIR
    with Cluster() as cluster:
        harness.WEIR = os.path.abspath(sys.argv[2])
        try:
            cluster.start()
        finally:
            harness.WEIR = portable
        stranger = cluster.nodes[2]
        stranger.stop()
        stranger.start()
        stranger.wait_for_output("runs on x86-64 and this node on arm64")
        assert not stranger.is_ready()
        assert cluster.leader(cluster.others(stranger)).post("test", '{"n":1}')[1]["accepted"] == 1


def test_system_tests_that_depend_on_the_processor() -> None:
    subprocess.run(["/usr/bin/pytest", "-q", os.path.join(ROOT, "tests", "system"), "-k", SYSTEM_TESTS],
                   env=dict(os.environ, WEIR=harness.WEIR), check=True)


def main() -> int:
    if len(sys.argv) < 3:
        print(__doc__, file=sys.stderr)
        return 2
    with tempfile.TemporaryDirectory() as folder:
        output("tar", "-xzf", package("*-aarch64.tar.gz"), "-C", folder, "--strip-components=1")
        harness.WEIR = f"{folder}/weir"
        try:
            output(harness.WEIR, "version")
        except OSError as error:
            print(f"error: this machine does not run arm64 programs ({error.strerror}): install qemu-user-binfmt")
            return 1
        return int(run_all([item for item in globals().items() if item[0].startswith("test_")], sys.argv[3:]))


if __name__ == "__main__":
    sys.exit(main())
