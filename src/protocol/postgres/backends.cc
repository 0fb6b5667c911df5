#include "postgres/backends.h"

#include "pgsql/translate.h"

namespace weir::postgres {
namespace {

bool reaches(const auth::Caller& caller, const Backend& backend) {
    return caller.name == backend.key || (caller.role == auth::Role::admin && !caller.streams.is_limited());
}

}  // namespace

query::TableRows Backends::table(const auth::Caller& caller) const {
    const auto text = [](const std::string& one) { return query::OwnedValue{store::ValueType::text, 0, 0, one}; };
    const auto number = [](std::int64_t one) { return one == 0 ? query::OwnedValue() : query::number_or_null(one); };
    query::TableRows rows{std::string(pgsql::activity_table), query::typed_columns(pgsql::activity_columns), {}};
    const std::shared_ptr<const List> list = list_.get();
    for (const std::shared_ptr<Backend>& one : *list) {
        if (!reaches(caller, *one)) continue;
        const std::shared_ptr<const Backend::Activity> now = one->activity.get();
        rows.rows.push_back({number(one->pid), text(one->database), text(one->user), text(now->application),
                             text(one->peer.host), number(one->peer.port), number(one->started_at_ms),
                             text(enum_name(now->state)), number(now->changed_at_ms), text(now->statement),
                             number(now->statement_at_ms)});
    }
    return rows;
}

bool Backends::signal(const auth::Caller& caller, std::int64_t pid, bool terminates) const {
    const std::shared_ptr<const List> list = list_.get();
    for (const std::shared_ptr<Backend>& one : *list) {
        if (one->pid != pid || !reaches(caller, *one)) continue;
        if (terminates)
            one->is_terminated = true;
        else if (one->activity.get()->state == BackendState::active)
            one->is_cancelled = true;
        return true;
    }
    return false;
}

}  // namespace weir::postgres
