// The main() of each test program. It tags each test with its folder, so that `storage_test '[log/]'` runs one room.
#include <catch2/catch_session.hpp>
#include <catch2/catch_test_case_info.hpp>
#include <catch2/interfaces/catch_interfaces_registry_hub.hpp>
#include <catch2/interfaces/catch_interfaces_testcase.hpp>

#include <string_view>

namespace {

// "log/" of "tests/unit/log/wal_test.cc".
std::string_view folder_of(std::string_view file) {
    const std::string_view path = file.substr(0, file.rfind('/') + 1);
    return path.substr(path.rfind('/', path.size() - 2) + 1);
}

}  // namespace

int main(int argc, char** argv) {
    Catch::Session session;
    for (Catch::TestCaseInfo* test : Catch::getRegistryHub().getTestCaseRegistry().getAllInfos()) {
        const std::string_view folder = folder_of(test->lineInfo.file);
        // A hidden test would run if one of its tags were named.
        if (!test->isHidden()) test->tags.emplace_back(Catch::StringRef(folder.data(), folder.size()));
    }
    return session.run(argc, argv);
}
