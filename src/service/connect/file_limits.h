// The limits on files and their records. They are too high for a test to reach, so a test can divide them.
#pragma once

#include <cstddef>
#include <cstdlib>

namespace weir::connect {

inline std::size_t file_limit(std::size_t usual) {
    static const bool is_lowered = std::getenv("WEIR_TEST_FILE_LIMITS") != nullptr;
    return is_lowered ? usual / 10'000 : usual;
}

}  // namespace weir::connect
