#include "server/health_table.h"

#include "catalog/health.h"
#include "definitions/undo_step.h"
#include "planner/undecoded.h"

#include <optional>
#include <string>
#include <vector>

namespace weir::server {
namespace {

query::OwnedRows health_rows(const catalog::HealthReport& report, const sql::StreamScope& scope) {
    using query::text_or_null;
    const auto visible = catalog::within(report.definitions(), scope);
    query::OwnedRows rows;
    const auto add = [&](const std::string& name, const char* kind) {
        const catalog::Fault fault = report.shown_to(scope, report.worst_of(name));
        const bool has_cause = fault.health != catalog::Health::current && !scope.is_limited();
        const std::string& cause = fault.origin.empty() ? name : fault.origin;
        rows.push_back({text_or_null(name), text_or_null(kind), text_or_null(enum_name(fault.health)),
                        query::number_or_null(fault.since_ms != 0 ? std::optional(fault.since_ms) : std::nullopt),
                        text_or_null(has_cause ? cause : ""), text_or_null(has_cause ? fault.message() : "")});
    };
    for (const auto& [name, stream] : visible->streams)
        add(name, stream->is_table() ? "table" : "stream");
    for (const auto& [name, flow] : visible->views)
        if (flow->kind == apply::FlowKind::view) add(name, "view");
    return rows;
}

query::OwnedRows undecoded_rows(const catalog::Catalog& catalog, const sql::StreamScope& scope) {
    using query::number_or_null, query::text_or_null;
    const auto present = catalog.snapshot();
    const auto visible = catalog::within(present, scope);
    query::OwnedRows rows;
    for (const auto& [name, stream] : visible->streams) {
        const auto binding = apply::StreamBinding::of(*present->objects, stream->id);
        for (const apply::Undecoded& one : binding.undecoded)
            rows.push_back({text_or_null(name),
                            number_or_null(one.id != 0 ? std::optional<std::int64_t>(one.id) : std::nullopt),
                            text_or_null(enum_name(apply::cause_of(one, binding, *present->objects))),
                            number_or_null(one.records), number_or_null(one.since_ms)});
    }
    return rows;
}

}  // namespace

query::ServerTable undecoded_table(const catalog::Catalog& catalog) {
    const auto rows_within = [&catalog](const sql::StreamScope& scope) { return undecoded_rows(catalog, scope); };
    return {"sys.undecoded", query::RowsFrom::every_shard,
            query::typed_columns("stream TEXT, schema_id INTEGER, cause TEXT, records INTEGER, since TIMESTAMP"),
            [rows_within] { return rows_within({}); }, rows_within};
}

query::ServerTable health_table(const catalog::Catalog& catalog) {
    const auto rows_within = [&catalog](const sql::StreamScope& scope) {
        return health_rows(*catalog.health(), scope);
    };
    return {"sys.health", query::RowsFrom::every_shard,
            query::typed_columns("name TEXT, kind TEXT, health TEXT, since TIMESTAMP, cause TEXT, message TEXT"),
            [rows_within] { return rows_within({}); }, rows_within};
}

void register_health_metrics(obs::Metrics& metrics, const catalog::Catalog& catalog) {
    metrics.on_scrape(
        "weir_unhealthy_relations", "Streams, tables and views of this shard that are not current.", false, [&catalog] {
            using enum catalog::Health;
            const catalog::HealthReport::Ptr report = catalog.health();
            std::vector<obs::Metrics::Sample> samples;
            for (const catalog::Health health : {behind, incomplete, stopped})
                samples.push_back({{{"health", enum_name(health)}}, static_cast<double>(report->count(health))});
            return samples;
        });
    metrics.on_scrape("weir_undecoded_records",
                      "Stored records of this shard that have a schema id and are not decoded.", false, [&catalog] {
                          const auto present = catalog.snapshot();
                          double count = 0;
                          for (const auto& named : present->streams)
                              for (const apply::Undecoded& one :
                                   apply::StreamBinding::of(*present->objects, named.value->id).undecoded)
                                  count += static_cast<double>(one.records);
                          return std::vector<obs::Metrics::Sample>{{{}, count}};
                      });
    metrics.on_scrape("weir_undos_unfinished",
                      "Dropped objects that an undo has begun to restore, and that are not complete yet.", false,
                      [&catalog] {
                          const auto present = catalog.snapshot();
                          double count = 0;
                          for (const auto& named :
                               apply::objects_of(*present->objects, *apply::find_catalog_kind(apply::undo_kind_name)))
                              count += apply::UndoRecord::of(named.second->body).is_unfinished() ? 1 : 0;
                          return std::vector<obs::Metrics::Sample>{{{}, count}};
                      });
}

}  // namespace weir::server
