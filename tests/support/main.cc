// The main() of each test program. It tags each test with its folder, so that `storage_test '[log/]'` runs one room.
// It also caps the memory and the CPU time of each unit test, which the tests of limits rely on.
#include <catch2/catch_session.hpp>
#include <catch2/catch_test_case_info.hpp>
#include <catch2/interfaces/catch_interfaces_registry_hub.hpp>
#include <catch2/interfaces/catch_interfaces_testcase.hpp>
#include <catch2/reporters/catch_reporter_event_listener.hpp>
#include <catch2/reporters/catch_reporter_registrars.hpp>

#include <iostream>
#include <string_view>
#include <sys/resource.h>

namespace {

// "log/" of "tests/unit/log/wal_test.cc".
std::string_view folder_of(std::string_view file) {
    const std::string_view path = file.substr(0, file.rfind('/') + 1);
    return path.substr(path.rfind('/', path.size() - 2) + 1);
}

bool has_exceeded_a_cap = false;

// The numbers are those of the system tests' mark `capped`.
class Caps : public Catch::EventListenerBase {
  public:
    using EventListenerBase::EventListenerBase;

    void testCaseStarting(const Catch::TestCaseInfo&) override { before_ = used(); }

    void testCaseEnded(const Catch::TestCaseStats& ended) override {
        const Use now = used();
        const long seconds = now.cpu_seconds - before_.cpu_seconds;
        const bool is_too_large = now.peak_mib > before_.peak_mib && now.peak_mib >= mib_max;
        if (!is_optimised || folder_of(ended.testInfo->lineInfo.file) == "sim/") return;
        if (seconds < cpu_seconds_max && !is_too_large) return;
        has_exceeded_a_cap = true;
        std::cerr << ended.testInfo->lineInfo << ": FAILED:\n  it took " << seconds << " CPU seconds and "
                  << now.peak_mib << " MiB, and the caps are " << cpu_seconds_max << " and " << mib_max << "\n";
    }

  private:
    static constexpr long mib_max = 1000, cpu_seconds_max = 240;
#ifdef NDEBUG
    static constexpr bool is_optimised = true;
#else
    static constexpr bool is_optimised = false;  // and a sanitizer takes several times the memory
#endif

    struct Use {
        long cpu_seconds = 0, peak_mib = 0;
    };

    static Use used() {
        rusage usage{};
        getrusage(RUSAGE_SELF, &usage);
        return {usage.ru_utime.tv_sec + usage.ru_stime.tv_sec, usage.ru_maxrss / 1024};
    }

    Use before_;
};

}  // namespace

CATCH_REGISTER_LISTENER(Caps)

int main(int argc, char** argv) {
    Catch::Session session;
    for (Catch::TestCaseInfo* test : Catch::getRegistryHub().getTestCaseRegistry().getAllInfos()) {
        const std::string_view folder = folder_of(test->lineInfo.file);
        // A hidden test would run if one of its tags were named.
        if (!test->isHidden()) test->tags.emplace_back(Catch::StringRef(folder.data(), folder.size()));
    }
    const int code = session.run(argc, argv);
    return has_exceeded_a_cap ? 1 : code;
}
