#include "query/transactions.h"

#include "query/view_db.h"

#include <algorithm>

namespace weir::query {

Result<log::Transaction> read_transaction(store::Reader& reader, std::string_view name) {
    const OwnedValue record =
        TRY(select_value(reader, "SELECT record FROM main._transactions WHERE name = ?1", {store::Value::of(name)}));
    if (record.type == store::ValueType::null) return log::Transaction{std::string(name)};
    return log::Transaction::decode(record.text);
}

Result<std::vector<log::StagedTransaction>> read_staged(store::Reader& reader, std::string_view where,
                                                        std::int64_t parameter) {
    std::vector<log::StagedTransaction> all;
    const std::string select = concat("SELECT record FROM main._staged WHERE ", where);
    for (const OwnedRow& row : TRY(select_rows(reader, select, {store::Value::of(parameter)})))
        all.push_back(TRY(log::StagedTransaction::decode(row[0].text)));
    return all;
}

Result<OwnedRows> transaction_rows(store::Reader& reader, std::int64_t now_ms) {
    static_assert(static_cast<int>(log::Transaction::State::committing) == 2 &&
                  static_cast<int>(log::Transaction::State::aborting) == 3);
    constexpr const char* unfinished =
        "SELECT t.name, 0, CASE t.state WHEN 2 THEN 'committing' WHEN 3 THEN 'aborting' ELSE 'open' END, t.producer, "
        "t.started_at, coalesce(s.records, 0), coalesce(s.bytes, 0) FROM main._transactions t LEFT JOIN main._staged s "
        "USING (producer) WHERE t.is_unfinished = 1 UNION ALL SELECT name, shard, iif(is_committing, 'committing', "
        "'open'), producer, started_at, records, bytes FROM main._staged WHERE producer NOT IN (SELECT producer FROM "
        "main._transactions WHERE is_unfinished = 1)";
    OwnedRows rows;
    for (const OwnedRow& row : TRY(select_rows(reader, unfinished))) {
        const std::int64_t age_ms = std::max<std::int64_t>(now_ms - row[4].integer, 0);
        rows.push_back({text_or_null(row[0].text), number_or_null(row[1].integer), text_or_null(row[2].text),
                        number_or_null(row[3].integer), number_or_null(row[4].integer), number_or_null(age_ms),
                        number_or_null(row[5].integer), number_or_null(row[6].integer)});
    }
    return rows;
}

}  // namespace weir::query
