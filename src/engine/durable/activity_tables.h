// The tables of view.db behind sys.audit and sys.usage. Like the rows of views, they are not in the state store.
#pragma once

#include "base/activity.h"
#include "base/result.h"
#include "log/entry.h"
#include "store/database.h"

#include <array>
#include <cstdint>

namespace weir::apply {

// _audit.number counts from 1 in each AuditKind. _usage.day: its first millisecond, in UTC and append time.
// _activity_writers: the last section of each node, which sends one again if its outcome was unknown.
constexpr const char* activity_ddl = R"sql(
CREATE TABLE IF NOT EXISTS _audit(kind INTEGER NOT NULL, number INTEGER NOT NULL, time INTEGER NOT NULL, node TEXT NOT NULL,
  action TEXT NOT NULL, key TEXT, address TEXT, object TEXT, detail TEXT, count INTEGER NOT NULL, PRIMARY KEY (kind, number));
CREATE TABLE IF NOT EXISTS _usage(day INTEGER NOT NULL, key TEXT NOT NULL, events INTEGER NOT NULL, bytes INTEGER NOT NULL,
  queries INTEGER NOT NULL, query_us INTEGER NOT NULL, throttled INTEGER NOT NULL, UNIQUE (day, key));
CREATE TABLE IF NOT EXISTS _activity_writers(node TEXT PRIMARY KEY, run INTEGER NOT NULL, number INTEGER NOT NULL) WITHOUT ROWID;
)sql";

// The oldest rows go first.
constexpr std::array<std::int64_t, audit_kinds> audit_rows_kept{20'000, 20'000, 50'000, 100'000};
constexpr std::int64_t usage_rows_kept = 100'000;

// Within the transaction of a row commit. Errors: those of the database.
Status write_activity(store::Database& database, const log::ActivityRows& section, std::int64_t append_ms);

}  // namespace weir::apply
