#include "support/paths.h"

namespace weir::test {

std::string repository() {
    return WEIR_SOURCE_DIR;
}

std::string worker_program() {
    return WEIR_TEST_WORKER;
}

}  // namespace weir::test
