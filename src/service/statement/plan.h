// Compares a file of CREATE statements with this shard, and finds the statements that make the shard match it.
//
// It proposes statements, and keeps taking the first one that succeeds in a catalog::Trial. So a plan has no rules of
// its own about what may change, or in which order. It only decides what it may remove.
//
// Thread-safe. It blocks, and changes nothing.
#pragma once

#include "auth/authenticator.h"
#include "base/result.h"
#include "base/warning.h"
#include "statement/context.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::statement {

struct PlanRequest {
    std::string_view script;
    std::vector<std::string> allow_drop;  // the objects in which something may be lost
    std::int64_t deadline_us = 0;         // monotonic
};

struct PlanStep {
    std::string name;
    std::string kind;    // as in a Definition (definitions.h)
    std::string action;  // create, alter, rebuild, drop, unchanged, unlisted or refused
    std::string statement = {};
    std::vector<std::string> notes = {};  // why it is refused, or its warnings
    std::string rows = {};                // RowFate::word()
    std::string notice = {};              // RowFate::notice
    Warnings doubts = {};                 // those of the notes that are doubts
};

// The steps that change something come first, in the order in which they must run. `caller` is an unlimited admin.
// Errors: invalid_argument and unsupported, with a position in the script; deadline, recovering, disk_full, io.
Result<std::vector<PlanStep>> make_plan(const Context& context, const auth::Caller& caller, const PlanRequest& request);

}  // namespace weir::statement
