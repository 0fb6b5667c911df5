#include "statement/reading/placement.h"

#include "base/ascii.h"
#include "binder/reads.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "catalog/health.h"
#include "definitions/indexes.h"
#include "definitions/tables.h"
#include "query/explain.h"
#include "statement/other_shards.h"
#include "statement/reading/plain_views.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <variant>

namespace weir::statement {
namespace {

std::string in_shard(const PlacedTable& table) {
    return concat(table.name, " is in shard ", table.shard.value);
}

// One look at this shard's names and at the directory.
class PlacedNames {
  public:
    explicit PlacedNames(const Run& run)
        : own_(run.context.shards->own()),
          scope_(run.caller.streams),
          present_(run.context.catalog.snapshot()),
          directory_(run.context.shards->directory()) {}

    // Streams and tables outside of the key's scope are absent. Whether it sees a view is for the view's shard to say.
    std::optional<PlacedTable> find(std::string_view name) const {
        const auto* stream = present_->streams.find(name);
        const auto* owner = directory_->owner(name);
        const bool is_here = has_name(*present_, name);
        if (!is_here && owner == nullptr) return std::nullopt;
        const apply::NameType type = !is_here                    ? owner->type
                                     : stream == nullptr         ? apply::NameType::view
                                     : stream->value->is_table() ? apply::NameType::table
                                                                 : apply::NameType::stream;
        if (type != apply::NameType::view && !scope_.has(name)) return std::nullopt;
        return PlacedTable{std::string(name), is_here ? own_ : owner->shard, type == apply::NameType::stream};
    }

    // Also the tables that come with a stream, a table or a view.
    std::optional<PlacedTable> find_table(std::string_view name) const {
        if (auto found = find(name)) return found;
        for (const std::string_view suffix :
             {std::string_view("_dead_letters"), std::string_view("_late"), std::string_view(apply::changes_suffix)}) {
            const std::size_t stem = name.size() - std::min(name.size(), suffix.size());
            const auto found = sql::same_word(name.substr(stem), suffix) ? find(name.substr(0, stem)) : std::nullopt;
            if (found) return PlacedTable{std::string(name), found->shard, suffix != "_late"};
        }
        return std::nullopt;
    }

    Result<QueryPlacement> place(const std::vector<std::string>& names) const {
        QueryPlacement placed{own_};
        for (const std::string& name : names) {
            if (sql::same_word(std::string_view(name).substr(0, 4), "sys.")) {
                placed.system_tables.push_back(lower_ascii(name));
                continue;
            }
            const std::optional<PlacedTable> table = find_table(name);
            placed.has_unknown_name |= !table;
            if (table) placed.tables.push_back(*table);
        }
        const std::vector<PlacedTable>& tables = placed.tables;
        const auto stream = std::ranges::find_if(tables, &PlacedTable::is_stream);
        if (stream == tables.end()) {
            if (!tables.empty() && std::ranges::count(tables, own_, &PlacedTable::shard) == 0)
                placed.shard = tables.front().shard;
            return placed;
        }
        placed.shard = stream->shard;
        for (const PlacedTable& other : tables) {
            if (!other.is_stream || other.shard == stream->shard) continue;
            return make_error(Errc::invalid_argument, "a query reads the streams of one shard, but ", in_shard(*stream),
                              " and ", in_shard(other),
                              "; query a view over one of them instead, or create streams that belong together with "
                              "SHARD OF");
        }
        return placed;
    }

    bool has_here(std::string_view name) const { return has_name(*present_, name); }
    // The directory says so, and the catalog does not: one of them is behind.
    bool misses(const PlacedTable& table) const {
        return table.shard == own_ && directory_->owner(table.name) != nullptr && !has_here(table.name);
    }

  private:
    ShardId own_;
    const sql::StreamScope& scope_;
    std::shared_ptr<const catalog::CatalogSnapshot> present_;
    std::shared_ptr<const cluster::Directory> directory_;
};

// Places a statement that is no read. These are rare, so each asks shard 0 for the directory first.
class ChangePlacer {
  public:
    explicit ChangePlacer(const Run& run)
        : run_(run), shards_(*run.context.shards), refreshed_(shards_.refresh()), names_(run) {}

    Result<ShardId> operator()(const sql::CreateStream& create) const {
        if (create.query) {
            std::vector<sql::Join> others = create.query->joins;
            for (const sql::FlowQuery& select : create.query->unions)
                others.emplace_back().name = select.stream;
            return for_flow(create.name, create.shard, create.query->stream, others);
        }
        if (!run_.caller.streams.has(create.name)) return shards_.own();  // which refuses it
        // Only its own shard knows whether a view is hidden, so a taken name must come first for a limited key.
        const bool is_taken = run_.caller.streams.is_limited() && names_.find(create.name);
        if (!create.shard_of.empty() && !is_taken && !names_.find(create.shard_of)) {
            TRY(Status(refreshed_));
            return make_error(Errc::not_found, "there is no stream or table named ", create.shard_of);
        }
        return for_new(create.name, {create.shard, create.shard_of});
    }
    Result<ShardId> operator()(const sql::CreateView& create) const {
        if (!create.is_refreshed()) return for_flow(create.name, -1, create.stream, create.joins);
        const std::optional<ExpandedQuery> expanded = TRY(ExpandedQuery::make(run_, create.query.sql));
        std::vector<sql::Join> inputs;
        for (std::string name : table_names(expanded ? expanded->text() : create.query.sql)) {
            if (!names_.find(name)) name.resize(catalog::relation_of_table(name).size());
            if (!names_.find(name)) name.resize(name.size() - sql::companion_suffix(name).size());
            if (names_.find(name)) inputs.emplace_back().name = name;
        }
        return inputs.empty() ? for_name(create.name) : for_flow(create.name, -1, inputs.front().name, inputs);
    }
    Result<ShardId> operator()(const sql::CreatePlainView&) const { return cluster::first_shard; }
    Result<ShardId> operator()(const sql::ChangeSaved&) const { return cluster::first_shard; }
    Result<ShardId> operator()(const sql::DropObject& drop) const {
        return drop.is_view ? for_view(drop.name) : for_name(drop.name);
    }
    Result<ShardId> operator()(const sql::CreateIndex& create) const { return for_view(create.relation); }
    Result<ShardId> operator()(const sql::DropIndex& drop) const {
        if (const auto shard = owner_of(apply::index_kind_name, drop.name)) return *shard;
        return for_absent();
    }
    Result<ShardId> operator()(const sql::AlterView& alter) const { return for_view(alter.name); }
    Result<ShardId> operator()(const sql::DeleteRows& deletion) const {
        if (const auto found = names_.find_table(deletion.name)) return found->shard;
        return for_absent();
    }
    Result<ShardId> operator()(const sql::ChangeConnector& change) const {
        if (const auto shard = owner_of("connector", change.name)) return *shard;
        if (change.verb != sql::ChangeConnector::Verb::create) return for_absent();
        if (!change.shard_of.empty() && !names_.find(change.shard_of)) {
            TRY(Status(refreshed_));
            return make_error(Errc::not_found, "there is no stream or table named ", change.shard_of);
        }
        if (change.with_groups && change.shard < 0 && change.shard_of.empty()) return ShardId();  // it has the groups
        if (!change.tables.empty()) return for_new("", {change.shard, change.shard_of});
        return change.is_source ? for_new(change.relation, {}) : for_name(change.relation);  // it may create its table
    }
    Result<ShardId> operator()(const sql::ChangeAlert& change) const {
        using Verb = sql::ChangeAlert::Verb;
        if (change.verb == Verb::test || is_built_in(change)) return shards_.own();
        if (const auto shard = owner_of("alert", change.name)) return *shard;
        if (change.verb != Verb::create) return for_absent();
        const QueryPlacement placed = TRY(place_query(run_, change.query));
        return placed.tables.empty() ? cluster::first_shard : placed.shard;
    }
    template <class Other>
    Result<ShardId> operator()(const Other& statement) const {
        if constexpr (requires { statement.name; })
            return for_name(statement.name);
        else
            return shards_.own();
    }

  private:
    std::optional<ShardId> owner_of(std::string_view kind, const std::string& name) const {
        const auto directory = shards_.directory();
        const auto* owner = directory->owner(kind, name);
        return owner == nullptr ? std::nullopt : std::optional(owner->shard);
    }
    // Any shard can say that a name does not exist, but only if shard 0 has just confirmed it.
    Result<ShardId> for_absent() const {
        TRY(Status(refreshed_));
        return shards_.own();
    }
    Result<ShardId> for_view(const std::string& name) const {
        if (names_.find(name)) return for_name(name);
        TRY(Status(refreshed_));
        return cluster::first_shard;  // it may be a plain view
    }
    Result<ShardId> for_name(const std::string& name) const {
        if (const auto found = names_.find(name)) return found->shard;
        return for_absent();
    }
    Result<ShardId> for_new(const std::string& name, const cluster::Wish& wish) const {
        if (const auto found = names_.find(name)) return found->shard;
        TRY(Status(refreshed_));
        const bool is_placed = run_.request.was_passed && wish.shard < 0 && wish.beside.empty();
        return is_placed ? shards_.own() : shards_.place(name, wish);
    }
    Result<ShardId> for_flow(const std::string& name, std::int32_t wished, const std::string& stream,
                             const std::vector<sql::Join>& joins) const {
        const std::optional<PlacedTable> source = names_.find(stream);
        if (!source) return for_name(name);
        for (const sql::Join& join : joins) {
            const auto joined = join.kind == sql::Join::Kind::each ? std::nullopt : names_.find(join.name);
            if (joined && joined->shard != source->shard)
                return make_error(Errc::conflict, "the inputs of ", name, " must share a shard, but ",
                                  in_shard(*source), " and ", in_shard(*joined), "; create ", join.name,
                                  " with SHARD OF ", stream);
        }
        const auto present = names_.find(name);
        if (present && present->shard != source->shard)
            return make_error(Errc::already_exists, "the name is taken: ", in_shard(*present), ", and ",
                              in_shard(*source), "; drop ", name, " first, or choose another");
        return for_new(name, {wished, stream});
    }

    const Run& run_;
    cluster::Shards& shards_;
    const Status refreshed_;
    const PlacedNames names_;
};

}  // namespace

std::vector<std::string> table_names(const std::string& text) {
    const auto explain = query::read_explain(text);
    if (explain && (explain->is_view || explain->is_describe)) return {explain->text};
    auto reads = sql::query_reads(explain ? explain->text : text, [](std::string_view) { return nullptr; });
    return reads ? std::move(reads).value().tables : std::vector<std::string>();
}

bool is_placed_table(const Run& run, std::string_view name) {
    return PlacedNames(run).find_table(name).has_value();
}

bool is_built_in(const sql::ChangeAlert& change) {
    return change.verb == sql::ChangeAlert::Verb::silence &&
           sql::same_word(std::string_view(change.name).substr(0, 4), "sys.");
}

Result<QueryPlacement> place_query(const Run& run, const std::string& text, bool is_in_doubt) {
    cluster::Shards& shards = *run.context.shards;
    const std::vector<std::string> names = table_names(text);
    if (!is_in_doubt) {
        const PlacedNames cached(run);
        Result<QueryPlacement> placed = cached.place(names);
        const auto is_missing = [&cached](const PlacedTable& table) { return cached.misses(table); };
        if (placed && !placed.value().has_unknown_name && std::ranges::none_of(placed.value().tables, is_missing) &&
            (!run.request.was_passed || placed.value().shard == shards.own()))
            return placed;
    }
    const Status refreshed = shards.refresh();
    QueryPlacement placed = TRY(PlacedNames(run).place(names));
    if (placed.has_unknown_name) TRY(Status(refreshed));
    return placed;
}

Result<ShardId> place_statement(const Run& run, const sql::Statement& statement) {
    if (std::holds_alternative<sql::Select>(statement)) return TRY(place_query(run, run.request.text)).shard;
    if (sql::is_read(statement) || std::holds_alternative<sql::CancelQuery>(statement))
        return run.context.shards->own();
    return std::visit(ChangePlacer(run), statement);
}

}  // namespace weir::statement
