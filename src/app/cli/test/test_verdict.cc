#include "cli/test/test_verdict.h"

#include "base/text.h"

#include <algorithm>
#include <utility>

namespace weir::cli {
namespace {

std::string listed_warnings(const StepOutcome& outcome) {
    std::string text;
    for (const std::string& warning : outcome.warnings)
        append_all(text, "\nwarning: ", warning);
    return text;
}

void check_step_error(const TestStep& step, const StepOutcome& outcome, std::vector<Mismatch>& found) {
    const std::optional<std::string>& part = step.expected.error;
    if (!outcome.error) return found.push_back({concat("expected an error with \"", *part, "\", but there was none")});
    const std::string& message = outcome.error->detail;
    if (part && message.find(*part) != std::string::npos) return;
    found.push_back({concat(part ? concat("expected an error with \"", *part, "\", but got: ") : "", message, '\n',
                            point_at(step.text, outcome.error->position, step.line))});
}

void check_step_rows(const TestStep& step, const StepOutcome& outcome, std::vector<Mismatch>& found) {
    const auto& stated = step.expected.rows;
    if (outcome.rows.names.empty()) {
        if (stated) found.push_back({"expected rows, but this statement has no result"});
        return;
    }
    if (!stated && !(step.only_reads() && step.expected.is_empty())) return;
    const std::string text = stated ? row_differences(stated->value, outcome.rows, outcome.is_ordered)
                                    : "the expected rows are missing; write them below it after `-->`, or use --update";
    if (text.empty()) return;
    TestEdit edit{stated ? stated->span : TestSpan{step.end, step.end}, expected_lines(outcome.rows)};
    if (!outcome.is_ordered) std::sort(edit.lines.begin() + 1, edit.lines.end());
    if (outcome.rows.rows.empty()) edit.lines = {"no rows"};
    const char* hint =
        stated && outcome.rows.rows.empty()
            ? "\nThe result is empty. If a view still waits for later events, write CLOSE WINDOWS before the query."
            : "";
    found.push_back({text + hint + listed_warnings(outcome), std::move(edit)});
}

void check_step_changes(const Stated<std::int64_t>& stated, const StepOutcome& outcome, std::vector<Mismatch>& found) {
    if (!outcome.changed) return found.push_back({"`changed:` is only for INSERT, UPDATE, DELETE and LOAD"});
    if (*outcome.changed == stated.value) return;
    found.push_back({concat("expected ", people_count_of(stated.value, "changed row"), ", but got ", *outcome.changed),
                     TestEdit{stated.span, {concat("changed: ", *outcome.changed)}}});
}

void check_step_warnings(const Expectation& expected, const StepOutcome& outcome, std::vector<Mismatch>& found) {
    const std::string got = outcome.warnings.empty() ? "there was none" : "got:" + listed_warnings(outcome);
    if (expected.forbids_warnings && !outcome.warnings.empty()) found.push_back({"expected no warnings, but " + got});
    for (const std::string& part : expected.warnings) {
        const auto has_part = [&part](const std::string& warning) { return warning.find(part) != std::string::npos; };
        if (std::ranges::none_of(outcome.warnings, has_part))
            found.push_back({concat("expected a warning with \"", part, "\", but ", got)});
    }
}

}  // namespace

std::vector<Mismatch> mismatches_of(const TestStep& step, const StepOutcome& outcome) {
    const Expectation& expected = step.expected;
    std::vector<Mismatch> found;
    if (outcome.error || expected.error) {
        check_step_error(step, outcome, found);
    } else {
        check_step_rows(step, outcome, found);
        if (expected.changed) check_step_changes(*expected.changed, outcome, found);
        check_step_warnings(expected, outcome, found);
    }
    if (const std::int64_t count = expected.dead_letters ? expected.dead_letters->value : 0;
        count != outcome.dead_letters)
        found.push_back({concat("expected ", people_count_of(count, "dead letter"), ", but got ", outcome.dead_letters,
                                ". If that is right, write `--> dead letters: ", outcome.dead_letters, '`',
                                outcome.dead_letter_examples)});
    return found;
}

std::string edited_test(std::string_view text, std::vector<TestEdit> edits) {
    std::ranges::sort(edits, {}, [](const TestEdit& edit) { return edit.span.begin; });
    const std::string line_end = text.find("\r\n") == std::string_view::npos ? "\n" : "\r\n";
    std::string out;
    std::size_t copied = 0;
    for (const TestEdit& edit : edits) {
        append_all(out, text.substr(copied, edit.span.begin - copied), edit.span.begin == edit.span.end ? line_end : "",
                   "--> ", join_with(edit.lines, line_end + "--> "));
        copied = edit.span.end;
        if (copied == text.size() || (text[copied] != '\n' && text[copied] != '\r')) out += line_end;
    }
    return out.append(text.substr(copied));
}

}  // namespace weir::cli
