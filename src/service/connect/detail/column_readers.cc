#include "connect/detail/column_readers.h"

#include "base/text.h"
#include "sql/definition_text.h"
#include "sql/reads.h"
#include "sql/tokens.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace weir::connect {
namespace {

// Returns whether the flow reads a column that `renaming` names.
Result<bool> reads_moved_column(const apply::ViewDefinition& flow, const sql::FindStream& find,
                                const sql::Renaming& renaming) {
    const sql::Statement parsed = TRY(sql::parse(flow.statement));
    const auto* const derived = std::get_if<sql::CreateStream>(&parsed);
    std::vector<sql::ColumnRead> reads;
    if (derived == nullptr) {
        const sql::CreateView view = TRY(sql::stored_view(flow.statement));
        reads = TRY(sql::flow_reads(view, find));
    } else if (derived->query) {
        reads = TRY(sql::flow_reads(*derived->query, find));
    }
    return std::ranges::any_of(reads, [&](const sql::ColumnRead& read) { return renaming.new_name(read) != nullptr; });
}

// Only a view of tables and views is replaced, because computing it again loses nothing.
Status move_reader(catalog::Catalog& catalog, const apply::ViewDefinition& flow, const sql::FindStream& find,
                   const sql::Renaming& renaming) {
    const auto keeps_events = [] { return Error{Errc::conflict, "it has results of earlier events"}; };
    const auto has_rows_only = [&find](const std::string& name) {
        const record::StreamPtr source = find(name);
        return source != nullptr && (source->is_table() || source->view);
    };
    if (flow.kind != apply::FlowKind::view) return keeps_events();
    const sql::CreateView view = TRY(sql::stored_view(flow.statement));
    if (!has_rows_only(view.stream) || !std::ranges::all_of(view.joins, has_rows_only, &sql::Join::name))
        return keeps_events();
    const auto is_being_replaced = [&] {
        const apply::ViewPtr now = catalog.snapshot()->flow(flow.name);
        return now != nullptr && !now->replacement.is_null();
    };
    if (!is_being_replaced()) {
        const std::string text = sql::written_text(TRY(sql::renamed_in_flow(view, find, renaming)));
        sql::CreateView next = std::get<sql::CreateView>(TRY(sql::parse(text)));
        next.or_replace = true;
        next.sent.text = text;
        TRY(catalog.create(next));
    }
    if (is_being_replaced()) return make_error(Errc::building, "view ", flow.name, " is being built again");
    return {};
}

}  // namespace

Status move_readers(catalog::Catalog& catalog, const std::string& mirror, const std::string& from,
                    const std::string& to) {
    const auto present = catalog.snapshot();
    const sql::FindStream find = [&present](std::string_view name) { return present->source(name); };
    const record::StreamPtr table = present->stream(mirror);
    if (table == nullptr) return catalog::no_stream(*present, mirror);
    const sql::Renaming renaming{mirror, {{from, to}}};
    std::vector<std::string> drops, reasons;
    for (const apply::ViewPtr& flow : present->flows_in_order()) {
        if (flow->id == table->id || std::ranges::count(flow->sources, table->id) == 0) continue;
        if (!TRY(reads_moved_column(*flow, find, renaming))) continue;
        const Status moved = move_reader(catalog, *flow, find, renaming);
        if (moved) continue;
        const Errc code = moved.error().code;
        if (code != Errc::conflict && code != Errc::invalid_argument && code != Errc::unsupported &&
            code != Errc::too_large)
            return moved.error();
        const char* const kind = flow->kind == apply::FlowKind::view    ? "VIEW"
                                 : flow->kind == apply::FlowKind::table ? "TABLE"
                                                                        : "STREAM";
        drops.push_back(concat("DROP ", kind, ' ', sql::quoted_if_needed(flow->name), " CASCADE"));
        reasons.push_back(concat(flow->name, " cannot follow: ", moved.error().detail));
    }
    if (drops.empty()) return {};
    return make_error(Errc::conflict, "Run ", join_with(drops, "; "), ", and create what that drops again later. ",
                      join_with(reasons, "; "));
}

}  // namespace weir::connect
