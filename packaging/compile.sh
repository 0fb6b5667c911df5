#!/usr/bin/env bash
# Builds targets in a folder that CMake has configured, with as many jobs as the cores and the free memory allow.
set -euo pipefail

job_mb=1400       # what the compiler needs for the largest step
test_mb=400       # what a system test needs, with its servers
tests_per_core=3  # A system test waits for most of its time. More of them would only wait for a core.

usage() {
  cat <<'TEXT'
usage: packaging/compile.sh [--beside-tests] FOLDER TARGET...
       packaging/compile.sh --jobs | --test-jobs | --free-mb

  --beside-tests  at the lowest priority, and with memory left for running tests
  --jobs          only print the number of jobs, or fail if the memory is too small for one
  --test-jobs     only print how many system tests can run at a time
  --free-mb       only print how much memory is free, within the limits of a container

BUILD_JOBS=N sets the number of jobs, whatever memory is free.
TEXT
}

system=${BUILD_SYSTEM_ROOT:-}  # for tests: the folder that has proc/ and sys/

# Prints what each limit of this process's cgroup and of its parents leaves, in MB. The kernel can reclaim the page cache.
cgroup_free_mb() {
  local controllers path top file limit
  while IFS=: read -r _ controllers path; do
    case ",$controllers," in
      ,,) top=$system/sys/fs/cgroup && set -- memory.current "" memory.max memory.high ;;
      *,memory,*) top=$system/sys/fs/cgroup/memory && set -- memory.usage_in_bytes total_ memory.limit_in_bytes ;;
      *) continue ;;
    esac
    # A container may see its own group at the top, and none of the folders of its path.
    while true; do
      for file in "${@:3}"; do
        limit=$(cat "$top$path/$file" 2>/dev/null) || continue
        [ "$limit" != max ] || continue
        awk -v limit="$limit" -v used="$(cat "$top$path/$1")" -v cache="^$2(in)?active_file\$" \
          '$1 ~ cache { used -= $2 } END { printf "%.0f\n", (limit > used ? limit - used : 0) / 2^20 }' "$top$path/memory.stat"
      done
      [[ $path == /* ]] || break
      path=${path%/*}
    done
  done <"$system/proc/self/cgroup"
}

free_mb() {
  {
    awk '$1 == "MemAvailable:" { printf "%.0f\n", $2 / 1024 }' "$system/proc/meminfo"
    [ ! -r "$system/proc/self/cgroup" ] || cgroup_free_mb
  } | sort -n | sed -n 1p
}

remedy="Stop other programs, or give this machine or container 2 GB of memory or more.
You can also build on another machine, and copy the portable program: see web-ui/manual/install.md."

count_jobs() { # MB to leave free
  local free fitting cores
  if [ -n "${BUILD_JOBS:-}" ]; then
    [[ $BUILD_JOBS =~ ^[1-9][0-9]*$ ]] || { echo "error: BUILD_JOBS is '$BUILD_JOBS'. Set it to a number from 1, or unset it." >&2; return 2; }
    echo "$BUILD_JOBS"
    return
  fi
  free=$(free_mb) cores=$(nproc)
  [ -n "$free" ] || { echo 1; return; }  # without /proc
  fitting=$(((free - $1) / job_mb))
  if ((fitting < 1)); then
    echo "error: the build needs $((job_mb + $1)) MB of free memory, but only $free MB are free. Nothing was compiled.
$remedy
If this machine has swap space, BUILD_JOBS=1 builds anyway, slowly." >&2
    return 1
  fi
  echo $((fitting < cores ? fitting : cores))
}

count_test_jobs() {
  local free fitting most=$(($(nproc) * tests_per_core))
  free=$(free_mb)
  fitting=$((${free:-0} / test_mb))
  echo $((fitting < 1 ? 1 : fitting < most ? fitting : most))
}

# Sets `weights` of the steps that compile, and `total`. A step's time grows with the bytes of its sources, and
# reading its headers takes about as long as 30 KB of them.
weigh_steps() {
  local object bytes
  total=0
  # Under its usual name, the file would have to be generated again first, and a dry run stops there.
  while read -r object; do
    bytes=0
    [[ $object != */Unity/* ]] ||
      bytes=$(sed -n 's/^#include "\(.*\)"$/\1/p' "$folder/${object%.o}" | xargs -rd '\n' cat 2>/dev/null | wc -c) || true
    weights[$object]=$((30000 + bytes))
    total=$((total + 30000 + bytes))
  done < <(ninja -C "$folder" -f "$folder/build.ninja" -n "$@" 2>/dev/null | sed -nE 's/^\[.*\] Building [A-Z]+ object //p')
}

# Reads Ninja's output, in which a step's line comes when it has ended. Prints a line for each twentieth of the work.
show_progress() {
  local line object finished=0 before minutes began=$SECONDS
  while read -r line; do
    [[ $line == \[*\]\ Building\ *\ object\ * ]] || continue
    object=${line#* object } before=$finished
    finished=$((finished + ${weights[$object]:-0}))
    ((finished < total && finished * 20 / total > before * 20 / total)) || continue
    minutes=$((((SECONDS - began) * (total - finished) / finished + 30) / 60))
    printf '%3d %% compiled, about %s left\n' $((finished * 100 / total)) "$( ((minutes > 1)) && echo "$minutes minutes" || echo "a minute")"
  done
}

# What g++, its linker, clang and the shell say when a program is killed or gets no memory.
killed='fatal error: .* signal terminated program|terminated with signal 9|unable to execute command: Killed|^Killed'
killed+='|^virtual memory exhausted|^(cc1plus|LLVM ERROR): out of memory'

reserved_mb=0
case "${1:-}" in
  --jobs) count_jobs 0; exit ;;
  --free-mb) free_mb; exit ;;
  --test-jobs) count_test_jobs; exit ;;
  --beside-tests) reserved_mb=$(($(count_test_jobs) * test_mb)); renice -n 19 -p $$ >/dev/null || true; shift ;;
  -h | --help) usage; exit 0 ;;
esac
[[ $# -ge 2 && -d $1 ]] || { usage >&2; exit 2; }
folder=$(cd "$1" && pwd)
shift

# When memory runs out, the kernel should choose the compiler, and not the user's other programs.
{ echo 1000 >/proc/self/oom_score_adj; } 2>/dev/null || true
export NINJA_STATUS='[%f/%t] '
log=$folder/compile.log
declare -A weights
weigh_steps "$@"
jobs=1
[ "$total" = 0 ] || jobs=$(count_jobs "$reserved_mb")

while true; do
  [ "$total" = 0 ] || echo "compiling with $jobs $( ((jobs > 1)) && echo jobs || echo job)"
  ninja -C "$folder" -j "$jobs" "$@" 2>&1 | tee "$log" | show_progress && exit 0
  if ! grep -qE "$killed" "$log"; then
    grep -E 'error[: ]|Error|^FAILED' "$log" | cut -c 1-400 | sed -n 1,30p >&2 || true
    tail -n 15 "$log" | cut -c 1-400 >&2
    echo "error: the build failed. Its whole output is in $log" >&2
    exit 1
  fi
  if ((jobs == 1)); then
    echo "error: the compiler was killed with only one job running, most likely because memory ran out. $(free_mb) MB are free now.
$remedy
The next build continues where this one stopped. Its output is in $log" >&2
    exit 1
  fi
  jobs=$((jobs / 2))
  echo "The compiler was killed, most likely because memory ran out. The build continues with fewer jobs." >&2
  weigh_steps "$@"
done
