// One statement on its way, and what runs each kind.
#pragma once

#include "sql/statement.h"
#include "statement/execute.h"

namespace weir::statement {

struct Run {
    const Context& context;
    const auth::Caller& caller;
    const Request& request;
    query::ResultSink& sink;
};

// read.cc
Outcome perform(const Run& run, const sql::Select& select);
Outcome perform(const Run& run, const sql::Show& show);
Outcome perform(const Run& run, const sql::CancelQuery& cancel);

// change.cc. The caller is an admin; each applies the key's scope itself.
Outcome perform(const Run& run, const sql::CreateStream& create);
Outcome perform(const Run& run, const sql::CreateView& create);
Outcome perform(const Run& run, const sql::AlterStream& alter);
Outcome perform(const Run& run, const sql::DropObject& drop);
Outcome perform(const Run& run, const sql::FlushView& flush);

// connector.cc
Outcome perform(const Run& run, const sql::ChangeConnector& change);

// The outcome of a statement without rows.
Outcome changed(const Run& run, const Result<catalog::Changed>& change);

}  // namespace weir::statement
