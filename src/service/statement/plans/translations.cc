#include "statement/plans/translations.h"

#include "binder/tokens.h"
#include "sql/origin.h"
#include "sql/script.h"
#include "statement/detail/run.h"
#include "statement/postgres_definitions.h"

#include <string>
#include <utility>

namespace weir::statement {
namespace {

// Keeps the columns of a result.
class DescribedRelation final : public query::ResultSink {
  public:
    bool columns(const std::vector<query::QueryColumn>& columns) override {
        for (const query::QueryColumn& column : columns)
            found.push_back({column.name, pgsql::type_of_column(column.type), pgsql::modifier_of_column(column.type)});
        return true;
    }
    bool row(const std::vector<store::Value>& /*values*/) override { return true; }

    std::vector<pgsql::Column> found;
};

}  // namespace

std::string_view origin_of(const PipelineObject& object) {
    if (const auto* view = object.as<sql::CreateView>()) return view->origin;
    if (const auto* stream = object.as<sql::CreateStream>()) return stream->origin;
    if (const auto* plain = object.as<sql::CreatePlainView>()) return sql::origin_in_comment(plain->query);
    const auto* alert = object.as<sql::ChangeAlert>();
    return alert == nullptr ? std::string_view() : sql::origin_in_comment(alert->query);
}

Status ListedTranslator::read_relations() {
    auto present = context_.catalog.snapshot();
    if (present == snapshot_) return {};
    relations_.clear();
    EachRow rows([this](const auto& row) {
        pgsql::add_column(relations_, row[0].text, row[1].text, row[2].text, row[3].text, row[4].integer != 0);
    });
    const Request request{.text = std::string(pgsql::relations_query),
                          .rows_max = INT32_MAX,
                          .arrived_us = context_.clock.monotonic_us()};
    TRY(read_rows({context_, caller_, request, rows}, context_.own_queries, request.text, rows));
    snapshot_ = std::move(present);
    return {};
}

Result<std::optional<PipelineObject>> ListedTranslator::translated(const PipelineObject& listed,
                                                                   std::string_view origin) {
    const std::optional<pgsql::Definition> definition =
        origin.empty() ? std::nullopt : pgsql::definition_in(listed.text);
    if (!definition) return std::optional<PipelineObject>();
    TRY(read_relations());
    pgsql::Session session{.user = caller_.name, .database = "weir"};
    if (definition->kind != pgsql::Definition::Kind::plain_view) session.time_zone = sql::Origin::of(origin).zone;
    session.relations = [this] { return std::span<const pgsql::Relation>(relations_); };
    session.describe = [this](std::string_view name) {
        const std::string table =
            name.starts_with("sys.") ? "sys." + sql::quoted_if_needed(name.substr(4)) : sql::quoted_name(name);
        const Request request{.text = "SELECT * FROM " + table + " LIMIT 0",
                              .arrived_us = context_.clock.monotonic_us()};
        DescribedRelation sink;
        return read_rows({context_, caller_, request, sink}, context_.own_queries, request.text, sink)
                   ? std::optional(pgsql::Relation{std::string(name), std::move(sink.found)})
                   : std::nullopt;
    };
    pgsql::Translation translation = translate_definition(context_, caller_, listed.text, *definition, session);
    if (translation.error)
        return make_error(Errc::invalid_argument, translation.error->message,
                          ". It was created on the PostgreSQL port, so its query is PostgreSQL's SQL. To use "
                          "Weirhouse's, send its CREATE OR REPLACE with weir sql");
    PipelineObject object = listed;
    object.create = TRY(sql::parse_whole(translation.sql));
    object.text = std::move(translation.sql);
    return std::optional(std::move(object));
}

}  // namespace weir::statement
