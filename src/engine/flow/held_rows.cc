#include "flow/held_rows.h"

#include "base/check.h"
#include "base/concat.h"
#include "base/limits.h"
#include "definitions/tables.h"

#include <algorithm>
#include <utility>

namespace weir::apply {

Status HeldRows::load(store::Database& database) {
    const auto rows = TRY(database.prepare("SELECT * FROM _held_rows"));
    while (TRY(rows->step())) {
        const auto at = [&rows](int column) { return rows->column(column).integer; };
        accounts_[ObjectId::from_packed(static_cast<std::uint64_t>(at(0)))] = {at(1), at(2), at(3), at(4),
                                                                               at(5), at(6), at(7), at(8)};
    }
    return {};
}

HeldRows::Account HeldRows::of(ObjectId view) const {
    const auto found = accounts_.find(view);
    return found == accounts_.end() ? Account() : found->second;
}

Status HeldRows::put(store::Database& database, ObjectId view, const Account& account) {
    accounts_[view] = account;
    return database.run("REPLACE INTO _held_rows VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)", view.packed(), account.first_ms,
                        account.released_ms, account.whole_ms, account.rows, account.bytes, account.first_entry,
                        account.last_entry, account.lost_entry);
}

Status HeldRows::remove(store::Database& database, ObjectId view) {
    TRY(drop(database, view, "true", true));
    forget(view);
    return database.run("DELETE FROM _held_rows WHERE view = ?1", view.packed());
}

Status HeldRows::hold(store::Database& database, ObjectId view, const std::string& select,
                      std::span<const std::string> keys, const WindowOf& window_of, std::int64_t entry) {
    const auto rows = TRY(database.prepare(select));
    std::string columns, places;
    for (int c = 1; c < rows->columns(); ++c) {
        append_all(columns, ", c", c - 1);
        places += ", ?";
    }
    TRY(database.exec(concat("CREATE TABLE IF NOT EXISTS ", held_table(view),
                             "(_window INTEGER, _entry INTEGER, _bytes INTEGER, _k BLOB PRIMARY KEY", columns, ")")));
    const auto insert =
        TRY(database.prepare(concat("REPLACE INTO ", held_table(view), " VALUES (?, ?, ?, ?", places, ")")));
    Account account = of(view);
    for (const std::string& key : keys) {
        rows->reset();
        rows->bind(1, store::Value::of_blob(key));
        while (TRY(rows->step())) {
            const std::int64_t window_ms = window_of(rows->column(0).text);
            if (window_ms < account.whole_ms) continue;
            std::int64_t bytes = 0;
            for (int c = 0; c < rows->columns(); ++c) {
                insert->bind(c + 4, rows->column(c));
                bytes += std::int64_t{sizeof bytes} + std::ssize(rows->column(c).text);
            }
            TRY(insert->run(window_ms, entry, bytes));
            if (account.rows++ == 0) account.first_entry = entry;
            account.bytes += bytes;
            account.first_ms = std::min(account.first_ms, window_ms);
            account.last_entry = entry;
        }
    }
    return put(database, view, account);
}

Status HeldRows::drop(store::Database& database, ObjectId view, const std::string& condition, bool are_final) {
    Account account = of(view);
    if (account.rows == 0) return {};
    const std::string table = held_table(view), rows = concat(" FROM ", table, " WHERE ", condition);
    if (are_final) {
        const auto last = TRY(database.prepare("SELECT max(_window), max(_k)" + rows + " HAVING count(*) > 0"));
        while (TRY(last->step())) {
            account.released_ms = std::max(account.released_ms, std::min(last->column(0).integer, INT64_MAX - 1) + 1);
            TRY(database.run(
                "INSERT INTO _removed_rows VALUES (?1, ?2) ON CONFLICT DO UPDATE SET last_key = max(last_key, ?2)",
                view.packed(), last->column(1)));
        }
    }
    TRY(database.exec("DELETE" + rows));
    const auto left = TRY(database.prepare("SELECT count(*), sum(_bytes), min(_entry) FROM " + table));
    while (TRY(left->step())) {
        account.rows = left->column(0).integer;
        account.bytes = left->column(1).integer;
        account.first_entry = left->column(2).integer;
    }
    return put(database, view, account);
}

Status HeldRows::release(store::Database& database, ObjectId view, std::span<const std::int64_t> written,
                         std::uint64_t rows_max) {
    CHECK(!written.empty());
    if (written[0] >= of(view).first_entry) TRY(drop(database, view, concat("_entry <= ", written[0]), true));
    for (std::size_t next = 1; next <= written.size(); ++next) {
        Account account = of(view);
        if (std::cmp_less_equal(account.rows, rows_max) &&
            std::cmp_less_equal(account.bytes, limits::view_state_bytes_max))
            break;
        const std::int64_t entry = next < written.size() ? written[next] : account.last_entry;
        if (entry < account.first_entry) continue;
        account.lost_entry = entry;
        TRY(put(database, view, account));
        TRY(drop(database, view, concat("_entry <= ", entry), true));
    }
    return {};
}

Result<std::vector<std::string>> HeldRows::erase(store::Database& database, ObjectId view,
                                                 const std::function<bool(std::string_view key)>& is_erased) {
    std::vector<std::string> keys;
    if (of(view).rows == 0) return keys;
    const auto rows = TRY(database.prepare("SELECT _k FROM " + held_table(view)));
    while (TRY(rows->step()))
        if (is_erased(rows->column(0).text)) keys.emplace_back(rows->column(0).text);
    const auto remove = TRY(database.prepare(concat("DELETE FROM ", held_table(view), " WHERE _k = ?1")));
    for (const std::string& key : keys)
        TRY(remove->run(store::Value::of_blob(key)));
    if (!keys.empty()) TRY(drop(database, view, "false", false));  // counts the rest
    return keys;
}

}  // namespace weir::apply
