// Where a unit test finds files of this checkout and of its build.
#pragma once

#include <string>

namespace weir::test {

std::string repository();
std::string worker_program();  // what a pool of queries starts in place of `weir sql-worker`

}  // namespace weir::test
