// Work that blocks, such as the query of a user's alert. A Job gives it a thread of its own.
#pragma once

#include "alert/alerts.h"
#include "alert/detail/model.h"
#include "base/result.h"
#include "base/warning.h"
#include "os/bell.h"
#include "os/thread.h"

#include <atomic>
#include <functional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace weir::alert {

// Rings `bell` when it is done. The destructor waits for that.
template <class T>
class Job {
  public:
    Job(const char* thread_name, os::Bell& bell, std::function<T()> work)
        : thread_(os::start_thread(thread_name, [this, &bell, run = std::move(work)] {
              result_ = run();
              is_done_ = true;
              bell.ring();
          })) {}

    const T* result() const { return is_done_ ? &result_ : nullptr; }

  private:
    T result_;
    std::atomic<bool> is_done_{false};
    std::jthread thread_;
};

struct QueryOutcome {
    Findings findings = {};     // one if the query returns rows or fails; with EACH, one for each group
    bool is_current = true;     // the health of what it reads
    std::string warnings = {};  // about its text, one a line
};

// These run the query with the scope of the key that made the alert.
QueryOutcome check_query(const Parts& parts, const Definition& definition, const std::atomic<bool>& is_stopping);
// Errors: those of the query, with positions in its CREATE statement.
Status compile_query(const Parts& parts, const Definition& definition);
// Returns a warning if the query has groups and the alert has no EACH. Errors: invalid_argument (a column of EACH is
// not in the result).
Result<Warnings> validate_groups(const Parts& parts, const Definition& definition);

}  // namespace weir::alert
