#include "query/transactions.h"

#include <algorithm>
#include <utility>

namespace weir::query {

Result<log::Transaction> read_transaction(store::Reader& reader, std::string_view name) {
    Result<log::Transaction> found = log::Transaction{std::string(name)};
    TRY(reader.query_internal(
        "SELECT record FROM main._transactions WHERE name = ?1",
        [&found](const std::vector<store::Value>& row) { found = log::Transaction::decode(row[0].text); },
        {store::Value::of(name)}));
    return found;
}

Result<std::vector<log::StagedTransaction>> read_staged(store::Reader& reader, std::string_view where,
                                                        std::int64_t parameter) {
    std::vector<log::StagedTransaction> all;
    Status decoded;
    TRY(reader.query_internal("SELECT record FROM main._staged WHERE " + std::string(where),
                              [&](const std::vector<store::Value>& row) {
                                  Result<log::StagedTransaction> one = log::StagedTransaction::decode(row[0].text);
                                  if (one)
                                      all.push_back(std::move(one).value());
                                  else
                                      decoded = std::move(one).error();
                              },
                              {store::Value::of(parameter)}));
    TRY(std::move(decoded));
    return all;
}

Result<OwnedRows> transaction_rows(store::Reader& reader, std::int64_t now_ms) {
    static_assert(static_cast<int>(log::Transaction::State::committing) == 2 &&
                  static_cast<int>(log::Transaction::State::aborting) == 3);
    OwnedRows rows;
    TRY(reader.query_internal(
        "SELECT t.name, 0, CASE t.state WHEN 2 THEN 'committing' WHEN 3 THEN 'aborting' ELSE 'open' END, t.producer, "
        "t.started_at, coalesce(s.records, 0), coalesce(s.bytes, 0) FROM main._transactions t LEFT JOIN main._staged s "
        "USING (producer) WHERE t.is_unfinished = 1 UNION ALL SELECT name, shard, iif(is_committing, 'committing', "
        "'open'), producer, started_at, records, bytes FROM main._staged WHERE producer NOT IN (SELECT producer FROM "
        "main._transactions WHERE is_unfinished = 1)",
        [&](const std::vector<store::Value>& row) {
            rows.push_back({text_or_null(std::string(row[0].text)), number_or_null(row[1].integer),
                            text_or_null(std::string(row[2].text)), number_or_null(row[3].integer),
                            number_or_null(row[4].integer),
                            number_or_null(std::max<std::int64_t>(now_ms - row[4].integer, 0)),
                            number_or_null(row[5].integer), number_or_null(row[6].integer)});
        }));
    return rows;
}

}  // namespace weir::query
