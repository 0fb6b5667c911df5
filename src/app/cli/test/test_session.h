// Runs the statements of one test on its server, and says what each one gave. It does not look at expectations.
//
// Owner: one thread.
#pragma once

#include "cli/command.h"
#include "cli/test/test_file.h"
#include "server/test_node.h"

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace weir::cli {

struct StepOutcome {
    std::optional<Error> error = {};  // its position is in the step's text
    RowSet rows = {};
    bool is_ordered = false;
    std::optional<std::int64_t> changed = {};
    std::vector<std::string> warnings = {};
    std::vector<std::string> doubts = {};  // those of the warnings that are doubts about the statement's text
    std::int64_t dead_letters = 0;
    std::string dead_letter_examples = {};  // each after a line feed
};

class TestSession {
  public:
    // Both outlive the session.
    TestSession(const Call& call, server::TestNode& node, bool is_careful);

    // Returns the doubts about its definitions. Errors: invalid_argument, with what `weir apply` has said.
    Result<std::vector<std::string>> apply_pipeline(const std::string& script);
    // Returns when the flows have caught up. `folder` has the files that the step names.
    // Errors, which no test can expect: timed_out, cancelled (Ctrl-C), too_large (the result).
    Result<StepOutcome> run(const TestStep& step, const std::filesystem::path& folder);

  private:
    struct Printed {
        Exit exit = Exit::ok;
        std::string out = {}, err = {};
    };

    Result<StepOutcome> perform(const TestStep& step, const std::filesystem::path& folder);
    Result<StepOutcome> send(const std::string& statement);
    Result<StepOutcome> run_saved(const TestStep& step);
    Result<StepOutcome> check_alert(const std::string& name);
    Result<StepOutcome> load(const TestStep& step, const std::string& path);
    Result<Printed> run_weir(const std::vector<std::string>& words);
    Status count_dead_letters(StepOutcome& outcome);
    Status doubt_stopped_flows(StepOutcome& outcome);
    void add_doubt(StepOutcome& outcome, const std::string& text) const;

    const Call& call_;
    server::TestNode& node_;
    const bool is_careful_;
    Client client_;
    std::vector<std::string> subjects_;              // that the test has registered
    std::map<ObjectId, std::int64_t> dead_letters_;  // so far, by the id of their stream
    std::set<std::string> stopped_flows_;
};

}  // namespace weir::cli
