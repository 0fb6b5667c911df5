// Compares what a statement of a test gave with what its file expects, and corrects the file for --update.
#pragma once

#include "cli/test/test_file.h"
#include "cli/test/test_session.h"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cli {

struct TestEdit {
    TestSpan span;                   // empty: the lines are new
    std::vector<std::string> lines;  // without `-->`
};

struct Mismatch {
    std::string text;  // for people; it may have several lines
    // Errors, warnings and dead letters have none, so that an update cannot hide a broken pipeline.
    std::optional<TestEdit> edit = {};
};

std::vector<Mismatch> mismatches_of(const TestStep& step, const StepOutcome& outcome);

std::string edited_test(std::string_view text, std::vector<TestEdit> edits);

}  // namespace weir::cli
