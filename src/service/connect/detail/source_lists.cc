#include "connect/detail/source_lists.h"

#include "adapters/database_rows.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "record/text_encoding.h"
#include "record/time.h"

#include <algorithm>
#include <tuple>

namespace weir::connect {
namespace {

constexpr std::size_t listed_targets_max = 1000;  // as in CREATE

auto same_target_as(const std::string& text) {
    return [a = adapters::table_pattern(text)](const std::string& other) {
        const adapters::TablePattern b = adapters::table_pattern(other);
        return std::tie(a.schema, a.name, a.has_all) == std::tie(b.schema, b.name, b.has_all);
    };
}

void add_target(std::vector<std::string>& list, const std::string& text) {
    if (std::ranges::none_of(list, same_target_as(text))) list.push_back(text);
}

}  // namespace

bool covers_table(const std::vector<std::string>& list, const std::string& target) {
    const adapters::TablePattern table = adapters::table_pattern(target);
    return std::ranges::any_of(list, [&table](const std::string& text) {
        const adapters::TablePattern one = adapters::table_pattern(text);
        return (one.schema == table.schema || one.schema.empty() || table.schema.empty()) &&
               (one.has_all || (!table.has_all && one.name == table.name));
    });
}

Result<std::vector<std::string>> alter_lists(sql::ChangeConnector& source, const sql::ChangeConnector& alter) {
    std::vector<std::string> gained;
    for (const std::string& text : alter.dropped_exceptions)
        if (std::erase_if(source.excepted, same_target_as(text)) == 0)
            return make_error(Errc::not_found, "the EXCEPT of source ", source.name, " does not list ", text);
    for (const std::string& text : alter.dropped_tables) {
        if (std::erase_if(source.tables, same_target_as(text)) > 0) continue;
        if (!covers_table(source.tables, text))
            return make_error(Errc::not_found, "source ", source.name, " does not read ", text);
        add_target(source.excepted, text);
    }
    for (const std::string& text : alter.tables) {
        const bool was_excepted = std::erase_if(source.excepted, same_target_as(text)) > 0;
        if (!was_excepted || !covers_table(source.tables, text)) add_target(source.tables, text);
        gained.push_back(text);
    }
    for (const std::string& text : alter.excepted)
        add_target(source.excepted, text);
    for (const std::string& text : source.tables)
        if (std::ranges::any_of(alter.dropped_exceptions, [&text](const std::string& one) {
                return covers_table({text}, one) || covers_table({one}, text);
            }))
            add_target(gained, text);
    if (source.tables.empty())
        return make_error(Errc::invalid_argument, "source ", source.name, " would have no table left: use DROP SOURCE");
    if (std::max(source.tables.size(), source.excepted.size()) > listed_targets_max)
        return Error{Errc::invalid_argument, "a source names at most 1,000 tables; use 'schema.*'"};
    return gained;
}

std::string list_alteration(const sql::ChangeConnector& stored, const sql::ChangeConnector& wanted) {
    std::vector<std::string> actions;
    const auto add = [&actions](const char* action, const auto& list, const auto& without) {
        std::vector<std::string> quoted;
        for (const std::string& text : list)
            if (std::ranges::none_of(without, same_target_as(text))) add_target(quoted, sql::quote_string(text));
        if (!quoted.empty()) actions.push_back(concat(action, " (", join_with(quoted, ", "), ')'));
    };
    add("DROP EXCEPT", stored.excepted, wanted.excepted);
    add("DROP TABLE", stored.tables, wanted.tables);
    add("ADD TABLE", wanted.tables, stored.tables);
    add("ADD EXCEPT", wanted.excepted, stored.excepted);
    if (const bool copies = wanted.copies_replaced.value_or(false); copies != stored.copies_replaced.value_or(false))
        actions.emplace_back(copies ? "ON REPLACE COPY" : "ON REPLACE STOP");
    if (const bool copies = wanted.copies_migrated.value_or(true); copies != stored.copies_migrated.value_or(true))
        actions.emplace_back(copies ? "ON MIGRATION COPY" : "ON MIGRATION CONTINUE");
    if (wanted.ttl_ms != stored.ttl_ms)
        actions.push_back("REMEMBER " + (wanted.ttl_ms > 0 ? record::format_duration(wanted.ttl_ms) : "FOREVER"));
    const auto encoding_of = [](const auto& said) { return said.encoding.empty() ? "utf-8" : said.encoding; };
    if (record::parse_text_encoding(encoding_of(wanted)) != record::parse_text_encoding(encoding_of(stored)))
        actions.push_back("ENCODING " + sql::quote_string(encoding_of(wanted)));
    if (actions.empty()) return {};
    return concat("ALTER SOURCE ", sql::quoted_if_needed(stored.name), ' ', join_with(actions, ", "),
                  wanted.overwrites ? " OVERWRITE" : "");
}

}  // namespace weir::connect
