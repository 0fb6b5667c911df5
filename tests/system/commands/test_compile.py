"""packaging/compile.sh: the number of jobs, too little memory, a killed compiler, and the progress."""
import re

from support.stand_ins import Checkout

MB = 2**20
KILLED = 'echo "c++: fatal error: Killed signal terminated program cc1plus"; exit 1'


def job_mb(tree):
    return int(re.search(r"^job_mb=(\d+)", tree.read("packaging/compile.sh"), re.M)[1])


def jobs(tree, **env):
    code, said = tree.run("packaging/compile.sh", "--jobs", **env)
    return int(said) if code == 0 else said


def build(tree, *options):
    """Returns the exit code, the output, and the number of jobs of each try."""
    tree.write("build/build.ninja", "")
    code, said = tree.run("packaging/compile.sh", *options, "build", "weir")
    return code, said, [int(found[1]) for call in tree.calls("ninja") if (found := re.search(r" -j (\d+)", call))]


def group_v1(tree, path, limit, used=0, cache=0):
    folder = f"sys/fs/cgroup/memory{path}/memory."
    tree.write(folder + "limit_in_bytes", f"{limit * MB}\n")
    tree.write(folder + "usage_in_bytes", f"{used * MB}\n")
    tree.write(folder + "stat", f"inactive_file {MB}\ntotal_cache {used * MB}\n"
                                f"total_inactive_file {cache * MB // 2}\ntotal_active_file {cache * MB // 2}\n")


def group_v2(tree, path, limit, used=0, cache=0):
    folder = f"sys/fs/cgroup{path}/memory."
    tree.write(folder + "max", f"{limit * MB}\n")
    tree.write(folder + "high", "max\n")
    tree.write(folder + "current", f"{used * MB}\n")
    tree.write(folder + "stat", f"file {used * MB}\ninactive_file {cache * MB // 2}\nactive_file {cache * MB // 2}\n")


def test_compile_has_no_more_jobs_than_cores_and_memory_allow():
    with Checkout() as tree:
        job = job_mb(tree)
        for cores, free_mb, want in (2, 64000, 2), (8, 3 * job, 3), (8, 3 * job - 1, 2), (8, job, 1):
            tree.machine(cores, free_mb)
            assert jobs(tree) == want, (cores, free_mb)
        tree.machine(2, 1600)  # what Debian leaves of 2 GB
        assert jobs(tree) == 1
        tree.machine(2, 100)
        assert jobs(tree, BUILD_JOBS="3") == 3
        assert "BUILD_JOBS is '0'" in jobs(tree, BUILD_JOBS="0")


def test_compile_keeps_to_the_limits_of_its_cgroup_and_of_the_parents():
    for group, line in (group_v1, "5:cpu:/other\n4:memory:/a/b\n0::/"), (group_v2, "0::/a/b"):
        with Checkout() as tree:
            job = job_mb(tree)
            tree.machine(16, 12 * job)
            tree.write("proc/self/cgroup", line + "\n")
            group(tree, "", 2**43 - 1)  # no limit, as version 1 writes it
            assert jobs(tree) == 12
            group(tree, "", 8 * job)  # a container that sees only its own group
            assert jobs(tree) == 8
            group(tree, "/a/b", 6 * job, used=5 * job, cache=4 * job)
            assert jobs(tree) == 5
            group(tree, "/a", 6 * job, used=4 * job)
            assert jobs(tree) == 2
            group(tree, "/a", job, used=2 * job)
            assert "only 0 MB are free" in jobs(tree)


def test_compile_says_before_it_begins_that_memory_is_too_small():
    with Checkout() as tree:
        tree.machine(2, job_mb(tree) - 1)
        code, said, tries = build(tree)
        assert (code, tries) == (1, []) and f"needs {job_mb(tree)} MB" in said and "2 GB" in said, said
        tree.ninja(steps=())
        assert build(tree) == (0, "", [1]), "a finished build needs no memory"


def test_compile_beside_tests_leaves_them_memory():
    with Checkout() as tree:
        tree.machine(2, 1600)
        assert build(tree, "--beside-tests")[2] == []


def test_compile_counts_the_system_tests_that_the_cores_and_the_memory_carry():
    for cores, free_mb, want in (2, 20000, 6), (16, 4000, 10), (2, 1700, 4), (2, 100, 1):
        with Checkout() as tree:
            tree.machine(cores, free_mb)
            assert tree.run("packaging/compile.sh", "--test-jobs") == (0, f"{want}\n")


def test_quickstart_says_before_it_installs_that_memory_is_too_small():
    with Checkout() as tree:
        tree.machine(2, 500)
        tree.write("examples/events.ndjson.gz", "")
        code, said = tree.run("examples/quickstart.sh")
        assert code == 1 and "only 500 MB are free" in said and not tree.calls("install-deps.sh"), said
        assert tree.run("examples/quickstart.sh", "--deps-only")[0] == 0 and tree.calls("install-deps.sh")


def test_compile_continues_with_fewer_jobs_after_the_compiler_is_killed():
    with Checkout() as tree:
        tree.machine(8, 64000)
        tree.ninja(f'[ "$4" -gt 2 ] || exit 0; {KILLED}')
        code, said, tries = build(tree)
        assert (code, tries) == (0, [8, 4, 2]) and "memory ran out" in said, said


def test_quickstart_stops_if_the_compiler_is_killed_with_one_job():
    with Checkout() as tree:
        tree.write("examples/events.ndjson.gz", "")
        tree.ninja(KILLED)
        code, said = tree.run("examples/quickstart.sh")
        assert code == 1 and "error: the compiler was killed with only one job" in said and "3/5" not in said, said


def test_compile_does_not_try_again_after_an_error_in_the_source():
    with Checkout() as tree:
        tree.ninja('echo "main.cc:3:1: error: expected a type"; exit 1')
        code, said, tries = build(tree)
        assert (code, tries) == (1, [2]) and "main.cc:3:1: error" in said and "killed" not in said, said


def test_compile_weighs_its_progress_by_the_bytes_of_the_sources():
    with Checkout() as tree:
        for name, size in ("large", 870_000), ("small", 70_000):
            tree.write(f"src/{name} file.cc", "x" * size)
            tree.write(f"build/Unity/{name}.cxx", f'#include "{tree.root}/src/{name} file.cc"\n')
        tree.ninja('cat "$TOP/steps"', steps=("./Unity/large.cxx.o", "./Unity/small.cxx.o"))
        code, said, _ = build(tree)
        assert code == 0 and re.findall(r"(\d+) % compiled, about .*minutes? left", said) == ["90"], said
