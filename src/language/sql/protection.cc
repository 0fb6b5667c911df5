#include "sql/protection.h"

#include "base/reason.h"
#include "binder/tokens.h"
#include "record/time.h"
#include "sql/parse/parsers.h"
#include "sql/removal.h"
#include "sql/same_definition.h"

namespace weir::sql {
namespace {

std::string_view protected_kind(const record::Stream& relation) {
    return relation.view ? "view" : relation.is_table() ? "table" : "stream";
}

std::string set_protected_sql(std::string_view kind, const std::string& name) {
    const char* const words = kind == "view" ? "MATERIALIZED VIEW " : kind == "table" ? "TABLE " : "STREAM ";
    return concat("ALTER ", words, quoted_if_needed(name), " SET PROTECTED");
}

}  // namespace

std::string removal_text(const record::Stream& from, const CreateStream& to) {
    const Loss loss = loss_between(from, to);
    if (!loss.columns.empty()) return concat("column ", loss.columns[0], " would be dropped");
    if (loss.has_shorter_retain) return "RETAIN would become shorter than " + record::format_duration(from.retain_ms);
    if (loss.has_lower_max) return "MAX would become lower";
    if (is_lower_min(from.retain_min_ms, to.retain_min_ms))
        return "MIN would let a full disk remove the events that are older than " +
               record::format_duration(to.retain_min_ms);
    const bool begins_compaction = to.schema.needs_keys() && !from.schema.needs_keys();
    return begins_compaction ? "compaction would remove all events but the last of each key" : "";
}

std::string removal_text(const CreateView& from, const CreateView& to) {
    if (to.from_retained) return "FROM RETAINED would remove the rows of expired events";
    if (to.keep_ms >= 0 && to.keep_ms < (from.keep_ms < 0 ? record::retain_forever_ms : from.keep_ms))
        return "KEEP would become shorter";
    for (const ViewItem& item : from.items) {
        const ViewItem* const next = find_named(to.items, item.name, &ViewItem::name);
        if (next == nullptr) return concat("column ", item.name, " would be dropped");
        if (!from.is_row_view && !to.is_row_view && !has_same_expression(from, item, to, *next))
            return concat("the values of column ", item.name, " would be replaced");
    }
    CreateView compared = to;
    compared.keep_ms = from.keep_ms;
    if (from.is_refreshed() && to.is_refreshed()) compared.refresh = from.refresh;
    return view_difference(from, compared) == ViewDifference::rows ? "the new query would replace its rows" : "";
}

std::string protect_sql(const record::Stream& relation) {
    return set_protected_sql(protected_kind(relation), relation.name);
}

Error protected_error(const record::Stream& relation, std::string_view removal) {
    return protected_error(protected_kind(relation), relation.name, removal);
}

Error protected_error(std::string_view kind, const std::string& name, std::string_view removal) {
    return with_reason(
        Reason::is_protected,
        make_error(Errc::conflict, name, " is protected, and ", removal,
                   ". If that is intended, an admin must first run ", set_protected_sql(kind, name), " OFF"),
        name);
}

Status check_unprotected(const record::Stream& relation, std::string_view removal) {
    return relation.is_protected && !removal.empty() ? protected_error(relation, removal) : Status();
}

Result<std::optional<bool>> parse_set_protected(Cursor& cursor) {
    if (!cursor.accept({"SET", "PROTECTED"})) return std::optional<bool>();
    const bool is_on = cursor.peek().kind != TokenKind::word || TRY(parse_on_or_off(cursor));
    if (cursor.peek().is(",")) return cursor.error("SET PROTECTED needs a statement of its own");
    return std::optional(is_on);
}

}  // namespace weir::sql
