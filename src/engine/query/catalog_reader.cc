#include "query/catalog_reader.h"

#include "base/ascii.h"
#include "base/text.h"
#include "binder/reads.h"
#include "binder/search.h"
#include "binder/tokens.h"
#include "definitions/indexes.h"
#include "definitions/registry.h"
#include "definitions/row_version.h"
#include "definitions/tables.h"
#include "log/hidden_records.h"
#include "query/compactor.h"
#include "query/cut_watch.h"
#include "query/explain.h"
#include "query/log_snapshot.h"
#include "query/row_source.h"
#include "query/shown_values.h"
#include "query/stored_tables.h"
#include "query/stream_table.h"
#include "query/view_db.h"
#include "sql/bound_sql.h"
#include "sql/flow_buckets.h"
#include "sql/flow_searches.h"
#include "sql/joined_row.h"
#include "sql/row_plan.h"
#include "sql/stream_statements.h"
#include "sql/view_shape.h"
#include "store/database.h"

#include <algorithm>
#include <set>
#include <utility>

namespace weir::query {
namespace {

using store::Value;

constexpr std::size_t kept_definitions_max = 1'000;
using sql::dead_letters_suffix;
using sql::late_suffix;

// The first and the last stream of a derived stream with this definition; nothing: it has no late events.
std::optional<std::pair<std::string, std::string>> joined_streams(const std::string& statement) {
    const auto create = sql::parse_as<sql::CreateStream>(statement);
    if (!create || !create.value().query || !create.value().query->lateness_ms) return std::nullopt;
    return std::pair(create.value().query->stream, create.value().query->joins.empty()
                                                       ? create.value().query->stream
                                                       : create.value().query->joins[0].name);
}

// "access" for "access_late"; empty: another kind of name.
std::string_view stem(std::string_view name, std::string_view suffix) {
    if (name.size() <= suffix.size()) return {};
    const std::string_view end = name.substr(name.size() - suffix.size());
    return sql::same_word(end, suffix) ? name.substr(0, name.size() - suffix.size()) : std::string_view();
}

}  // namespace

Status CatalogReader::begin(const QueryRequest& request) {
    status_ = {};
    notes_ = nullptr;
    met_damage_ = false;
    server_tables_ = request.tables;
    scope_ = request.scope;
    leader_ = request.leader;
    is_admin_ = request.is_admin;
    now_ms_ = request.now_ms;
    cut_watches_.clear();
    tables_.clear();
    stream_rows_.clear();
    pass_keys_ = {};
    pushed_names_.clear();
    pushed_scans_.clear();
    if (streams_.size() > kept_definitions_max) streams_.clear();
    if (view_shapes_.size() > kept_definitions_max) view_shapes_.clear();
    applied_ = TRY(read_applied(reader_));
    return {};
}

const CatalogReader::Table* CatalogReader::table_named(std::string_view name) {
    auto known = tables_.find(name);
    if (known == tables_.end()) {
        auto looked = look_up(name);
        if (!looked) {
            if (status_) status_ = std::move(looked).error();
            return nullptr;
        }
        known = tables_.emplace(std::string(name), std::move(looked).value()).first;
    }
    return known->second ? &*known->second : nullptr;
}

const sql::TableShape* CatalogReader::find(std::string_view name) {
    const Table* table = table_named(name);
    return table == nullptr ? nullptr : &table->shape;
}

record::StreamPtr CatalogReader::stream_named(std::string_view name) {
    const Table* table = table_named(name);
    return table == nullptr ? nullptr : table->stream;
}

bool CatalogReader::is_view(std::string_view name) {
    const Table* table = table_named(name);
    return table != nullptr && table->kind == Kind::view && !table->shows_keys;
}

Result<std::optional<CatalogReader::Table>> CatalogReader::look_up(std::string_view name) {
    // These come first: a system table that was brought has the rows of all shards.
    for (const TableRows& server : server_tables_)
        if (sql::same_word(server.name, name))
            return std::optional(
                Table{Kind::server, {.name = server.name, .columns = server.columns, .identities = server.identities}});
    if (const StoredTable* system = find_stored_table(name))
        return std::optional(Table{Kind::system, {system->name, system->columns}});
    // Streams and views; then the tables that come with them.
    if (auto object = TRY(visible_object(name))) return std::optional<Table>(TRY(table_of(std::move(*object))));
    if (const std::string_view stream = stem(name, dead_letters_suffix); !stream.empty()) {
        auto object = TRY(visible_object(stream));
        if (!object || object->is_view) return std::optional<Table>();
        Table table{.kind = Kind::dead_letters, .stream = TRY(stream_of(*object))};
        table.shape.name = concat(object->name, dead_letters_suffix);
        for (const store::SourceColumn& column : dead_letter_columns())
            if (!column.hidden) table.shape.columns.emplace_back(column.name, column.sql_type);
        table.object = std::move(*object);
        return std::optional<Table>(std::move(table));
    }
    if (const std::string_view of = stem(name, apply::changes_suffix); !of.empty()) {
        auto object = TRY(visible_object(of));
        if (!object || object->is_view) return std::optional<Table>();
        Table table = TRY(table_of(std::move(*object)));
        if (table.kind == Kind::stream) return std::optional<Table>();
        table.kind = Kind::stream;
        table.shape = sql::stream_shape(concat(table.object.name, apply::changes_suffix), table.stream->schema);
        table.shape.identities = sql::column_identities(*table.stream);
        return std::optional<Table>(std::move(table));
    }
    if (const std::string_view of = stem(name, apply::keys_suffix); !of.empty()) return look_up_with_keys(of);
    if (const std::string_view view = stem(name, late_suffix); !view.empty()) {
        auto object = TRY(visible_object(view));
        if (!object) return std::optional<Table>();
        const bool is_view = object->is_view;
        if (!is_view && !joined_streams(object->statement)) return std::optional<Table>();
        const TableColumns columns = typed_columns(concat("partition INTEGER, offset INTEGER, ",
                                                          is_view ? "window_start TIMESTAMP" : "stream TEXT",
                                                          ", event_time TIMESTAMP, raw TEXT"));
        Table table{Kind::late, {concat(object->name, late_suffix), columns}, nullptr, std::move(*object)};
        return std::optional<Table>(std::move(table));
    }
    return std::optional<Table>();
}

Result<std::optional<CatalogReader::Table>> CatalogReader::look_up_with_keys(std::string_view name) {
    std::optional<Table> table = stem(name, apply::keys_suffix).empty() ? TRY(look_up(name)) : std::nullopt;
    if (!table || (table->kind != Kind::view && table->kind != Kind::late && table->kind != Kind::stream))
        return std::optional<Table>();
    sql::TableShape& shape = table->shape;
    shape.name += apply::keys_suffix;
    shape.columns.resize(shape.columns.size() - std::exchange(shape.hidden, 0));
    shape.columns.insert(shape.columns.end(), {{"_row_key", "BLOB"}, {"_is_state", "INTEGER"}, {"_group", "TEXT"}});
    if (table->kind == Kind::stream) table->kind = Kind::system;  // nothing may take it for events
    table->shows_keys = true;
    return table;
}

// Exact before case-insensitive. Every name of a query passes here, so this is where the scope is enforced.
Result<std::optional<CatalogReader::Object>> CatalogReader::visible_object(std::string_view name) {
    auto object = TRY(object_where("name = ?1", Value::of(name)));
    if (!object) object = TRY(object_where("name = ?1 COLLATE NOCASE ORDER BY name", Value::of(name)));
    if (object && !object->is_view && !object->stream.is_null()) object.reset();  // a replacement that is being built
    if (!object || scope_.patterns().empty()) return object;
    if (!TRY(is_in_scope(object->id))) object.reset();
    return object;
}

// The scope must have every stream and table that it comes from, and its own name unless it is a view.
Result<bool> CatalogReader::is_in_scope(ObjectId id) {
    std::set<ObjectId> met{id};
    for (std::vector<ObjectId> waiting{id}; !waiting.empty();) {
        const Value next = id_value(waiting.back());
        waiting.pop_back();
        constexpr const char* sources =
            "SELECT kind = 'stream', name, coalesce(source, stream) FROM main._objects LEFT JOIN main._sources ON flow "
            "= id WHERE id = ?1";
        for (const OwnedRow& row : TRY(select_rows(reader_, sources, {next}))) {
            if (row[0].integer != 0 && !scope_.has(row[1].text)) return false;
            const ObjectId source = id_of(row[2].integer);
            if (row[2].type != store::ValueType::null && met.insert(source).second) waiting.push_back(source);
        }
    }
    return true;
}

Result<std::optional<CatalogReader::Object>> CatalogReader::object_where(const std::string& condition,
                                                                         Value parameter) {
    constexpr const char* select =
        "SELECT id, name, kind, stream, version, statement, created_at, state, CAST(progress AS REAL) FROM "
        "main._objects WHERE ";
    const OwnedRows rows = TRY(select_rows(reader_, concat(select, condition, " LIMIT 1"), {parameter}));
    if (rows.empty()) return std::optional<Object>();
    const OwnedRow& row = rows[0];
    const apply::FlowState state = TRY(apply::FlowState::parse(row[7].text));
    return std::optional(Object{id_of(row[0].integer), row[1].text, row[2].text == "view", id_of(row[3].integer),
                                static_cast<std::uint32_t>(row[4].integer), row[5].text, row[6].integer, state,
                                row[8].real});
}

Result<record::StreamPtr> CatalogReader::stream_of(const Object& object) {
    const auto known = streams_.find(object.id);
    if (known != streams_.end() && known->second->version == object.version) return known->second;
    const auto create = sql::parse_as<sql::CreateStream>(object.statement);
    if (!create)
        return make_error(Errc::corrupt, "the definition of stream ", object.name, " is not readable by this version");
    auto stream = std::make_shared<record::Stream>(sql::stream_of(create.value(), object.statement));
    stream->id = object.id;
    stream->name = object.name;
    stream->version = object.version;
    // Getting a schema raises the version.
    if (object.version > 1)
        stream->schema.registered = TRY(apply::schemas_of_stream(find_by_reader(reader_), object.id));
    stream->created_at_ms = object.created_at_ms;
    return record::StreamPtr(streams_[object.id] = std::move(stream));
}

Result<CatalogReader::Table> CatalogReader::table_of(Object object) {
    Table table;
    if (!object.is_view) {
        table.stream = TRY(stream_of(object));
        table.shape = sql::stream_shape(object.name, table.stream->schema);
        table.shape.identities = sql::column_identities(*table.stream);
        if (table.stream->is_table()) {  // its rows, not its changes
            table.kind = Kind::view;
            table.shape.columns.resize(table.stream->schema.columns.size() - 1);
            table.shape.hidden = 0;
            table.shape.event_time.clear();
            for (const int column : table.stream->primary_key)
                table.shape.key.push_back(table.stream->schema.columns[static_cast<std::size_t>(column)].name);
        }
        if (table.stream->is_derived) {
            ViewShape& known = view_shapes_[object.id];
            if (known.stream != table.stream) {
                known = {table.stream, {}, {}};
                sql::TableShape read;
                const auto find_source = [&](std::string_view name) -> const sql::TableShape* {
                    const auto source = object_where("name = ?1 COLLATE NOCASE", Value::of(name));
                    if (!source || !source.value()) return nullptr;
                    auto found = table_of(*source.value());
                    return found ? &(read = std::move(found.value().shape)) : nullptr;
                };
                if (const auto create = sql::parse_as<sql::CreateStream>(object.statement))
                    known.shape.buckets = sql::flow_buckets(create.value(), table.shape, find_source);
            }
            table.shape.buckets = known.shape.buckets;
        }
    } else {
        table.kind = Kind::view;
        const auto source = TRY(object_where("id = ?1", id_value(object.stream)));
        const auto unreadable = [&object] {
            return make_error(Errc::corrupt, "the definition of view ", object.name,
                              " is not readable by this version");
        };
        if (!source || (source->is_view && source->id != object.id)) return unreadable();
        // Views without a stream share this empty one, so that the cached shape below stays valid. The cache also stops
        // buckets_of_view() from recursing forever if views name each other.
        static const record::StreamPtr no_stream = std::make_shared<const record::Stream>();
        table.stream = source->is_view ? no_stream : TRY(stream_of(*source));
        ViewShape& known = view_shapes_[object.id];
        if (known.stream != table.stream || known.statement != object.statement) {
            const auto create = sql::stored_view(object.statement);
            if (!create) return unreadable();
            known = {table.stream, object.statement, TRY(shape_of_view(create.value(), *table.stream))};
            const record::Stream as_table = sql::view_as_table(create.value(), known.shape);
            known.shape.identities = sql::column_identities(as_table);
            if (std::ranges::count(as_table.primary_key, -1) == 0)
                for (const int column : as_table.primary_key)
                    known.shape.key.push_back(as_table.schema.columns[static_cast<std::size_t>(column)].name);
            known.shape.buckets = buckets_of_view(create.value(), *table.stream);
        }
        table.shape = known.shape;
        table.shape.name = object.name;
    }
    constexpr const char* indexed = "SELECT first_column FROM main._indexes WHERE view = ?1 AND state = ?2";
    for (const OwnedRow& row :
         table.kind == Kind::view
             ? TRY(select_rows(reader_, indexed,
                               {id_value(object.id), Value::of(std::string_view(apply::index_ready))}))
             : OwnedRows()) {
        // After DROP COLUMN, these rows follow a moment later.
        if (std::cmp_less(row[0].integer, table.shape.columns.size()))
            table.shape.indexed.push_back(table.shape.columns[static_cast<std::size_t>(row[0].integer)].first);
    }
    table.object = std::move(object);
    return table;
}

// Recurses through table_of(), as deep as a chain of views is long.
Result<sql::FindStream> CatalogReader::sources_of(const sql::CreateView& view) {
    std::vector<std::string> names{view.stream};
    for (const sql::Join& join : view.joins)
        names.push_back(join.name);
    std::map<std::string, record::StreamPtr> sources;
    for (const std::string& name : names) {
        const auto object = TRY(object_where("name = ?1 COLLATE NOCASE", Value::of(name)));
        if (!object) continue;
        sources[lower_ascii(name)] = !object->is_view
                                         ? TRY(stream_of(*object))
                                         : std::make_shared<const record::Stream>(sql::view_as_table(
                                               TRY(sql::stored_view(object->statement)), TRY(table_of(*object)).shape));
    }
    return sql::FindStream([sources](std::string_view name) {
        const auto found = sources.find(lower_ascii(name));
        return found == sources.end() ? nullptr : found->second;
    });
}

// Recurses as sources_of() does. What cannot be read gives the columns of its readers no buckets.
std::vector<sql::TimeBucket> CatalogReader::buckets_of_view(const sql::CreateView& view, const record::Stream& stream) {
    sql::TableShape shape;
    return sql::flow_buckets(view, stream.schema.has_event_days(),
                             [&](std::string_view name) -> const sql::TableShape* {
                                 const auto object = object_where("name = ?1 COLLATE NOCASE", Value::of(name));
                                 if (!object || !object.value()) return nullptr;
                                 auto table = table_of(*object.value());
                                 if (table) shape = std::move(table.value().shape);
                                 return table ? &shape : nullptr;
                             });
}

Result<sql::TableShape> CatalogReader::shape_of_view(const sql::CreateView& view, const record::Stream& stream) {
    if (view.is_row_view) return sql::view_shape(view, {});
    const sql::FindStream find = view.joins.empty() ? sql::FindStream() : TRY(sources_of(view));
    const sql::JoinedRow row = TRY(
        sql::JoinedRow::make(view.stream, sql::with_record_columns(view, stream).schema, view.alias, view.joins, find));
    return sql::view_shape(TRY(row.bind(view)), row.schema());
}

// All streams of the query count together: one UNION of many would otherwise sweep the cache.
Status CatalogReader::decide_caching(const std::vector<std::string>& names) {
    aside_ = false;
    if (cached_bytes_max_ == UINT64_MAX) return {};
    std::string ids;
    for (const std::string& name : names) {
        const Table* table = table_named(name);
        if (table != nullptr && (table->kind == Kind::stream || table->kind == Kind::dead_letters))
            append_all(ids, ids.empty() ? "" : ",", id_value(table->object.id).integer);
    }
    if (ids.empty()) return {};
    return reader_.query_internal(
        "SELECT sum(bytes) FROM main._ends WHERE stream IN (" + ids + ")",
        [&](const Row& row) { aside_ = static_cast<std::uint64_t>(row[0].integer) > cached_bytes_max_; });
}

Status CatalogReader::add_tables(const std::vector<std::string>& names, bool reads_rows, std::string_view text) {
    TRY(decide_caching(names));
    for (const std::string& name : names) {
        const Table* table = table_named(name);
        if (table == nullptr) continue;
        if (table->shape.name == "sys.views") {
            const Result<sql::Reads> reads = sql::query_reads(text, [this](std::string_view one) { return find(one); });
            reads_flow_doubts_ =
                !reads || std::ranges::count(reads.value().columns, "doubts", &sql::ColumnRead::column) > 0;
        }
        if (reads_rows) TRY(check_customer_rows(*table));
        TRY(add(*table));
    }
    return status_;
}

Result<std::optional<CustomerFilter>> CatalogReader::add_unfiltered_view(std::string_view name) {
    const Table* table = table_named(name);
    if (!is_view(name)) return Error{Errc::unsupported, "no page of a view"};
    TRY(check_customer_rows(*table));
    if (table->object.state.is_building()) return add(*table).error();
    std::optional<CustomerFilter> filter = TRY(customer_filter(*table));
    TRY(add_sql_view(*table));
    return filter;
}

Status CatalogReader::add(const Table& table) {
    // What has stopped keeps what it had.
    if (const Object& flow = table.object; flow.state.is_building()) {
        const char* const kind = table.kind == Kind::view ? "table " : "stream ";
        return make_error(Errc::building, flow.is_view ? "view " : kind, flow.name, " is being built (",
                          static_cast<int>(flow.progress * 100), " %)");
    }
    TRY(customer_filter(table));  // fails if the table is closed to customers
    if (table.shows_keys && table.kind != Kind::late) return add_with_keys(table);
    switch (table.kind) {
        case Kind::stream:
            stream_rows_[table.shape.name] = make_stream_table(TRY(parts_of(table)));
            return add_source(table.shape.name, table.shape.name, stream_rows_[table.shape.name]);
        case Kind::dead_letters: {
            const log::ReadBound bound =
                TRY(read_bounds(reader_, table.object.id, "partition = -1"))[dead_letter_partition];
            const std::string dir = apply::partition_dir(shard_dir_, table.object.id, dead_letter_partition);
            return add_source(table.shape.name, table.shape.name, make_dead_letter_table(disk_, dir, bound, aside_));
        }
        case Kind::view:
        case Kind::late:
            return add_view(table);
        case Kind::server: {
            const auto server = std::ranges::find(server_tables_, table.shape.name, &TableRows::name);
            TableRows held = *server;
            hold_values(held.columns, held.rows);
            return add_rows(held.name, held.columns, std::move(held.rows));
        }
        case Kind::system:
            break;
    }
    return add_system_table(table.shape.name);
}

Status CatalogReader::add_system_table(const std::string& name) {
    const StoredTable* system = find_stored_table(name);
    if (system->access == StoredTable::Access::admin && !is_admin_)
        return make_error(Errc::forbidden, name, " needs an admin's key that is not limited to some streams");
    if (name == "sys.columns") return add_rows(name, system->columns, TRY(column_rows()));
    if (system->read != nullptr)
        return add_rows(name, system->columns, TRY(system->read({reader_, disk_, shard_dir_, scope_, now_ms_})));
    std::string select = system->select;
    const auto fill_in = [&select](std::string_view mark, const std::string& value) {
        if (const std::size_t at = select.find(mark); at != std::string::npos) select.replace(at, mark.size(), value);
    };
    fill_in("?now", std::to_string(now_ms_));
    fill_in("?leader", store::quote_text(leader_));
    // Stored bytes are not in view.db: they differ from node to node.
    const bool has_stored_bytes = name == "sys.streams";
    const bool has_doubts = name == "sys.views" && reads_flow_doubts_;
    const bool may_quote = scope_.is_for_no_customer() && (name == "sys.views" || name == "sys.fields");
    if (!scope_.is_limited() && !has_stored_bytes && !has_doubts && !may_quote) return reader_.add_view(name, select);
    // A limited key gets a copy of its rows. With a view, the reader would let it count the rows of the tables below.
    OwnedRows rows;
    if (name == "sys.plain_views") rows = TRY(plain_views_in_scope(select));
    if (system->access != StoredTable::Access::by_object) return add_rows(name, system->columns, std::move(rows));
    std::set<std::string, std::less<>> visible;
    constexpr const char* objects =
        "SELECT o.name, s.name, (SELECT o.id FROM main._flows f WHERE f.id IN (o.id, s.id)) FROM main._objects o "
        "JOIN main._objects s ON s.id = coalesce(o.stream, o.id)";
    for (const OwnedRow& row : TRY(select_rows(reader_, objects))) {
        const bool is_flow = row[2].type != store::ValueType::null;
        if (scope_.has(row[1].text) && (!is_flow || TRY(is_in_scope(id_of(row[2].integer)))))
            visible.insert(row[0].text);
    }
    TRY(reader_.query_internal(select, [&](const Row& row) {
        if (scope_.is_limited() && !visible.contains(row[system->object_column].text)) return;
        // A saved query can have the name of a stream that the key sees.
        if (name == "sys.lineage" && apply::find_catalog_kind(row[2].text) != nullptr) return;
        OwnedRow kept(row.size());
        std::ranges::transform(row, kept.begin(), own);
        if (name == "sys.changes") {
            const auto sees = [&visible](std::string_view other) { return visible.contains(other); };
            std::optional<std::string> shown = scope_.shown_change(row[0].text, row[3].text, row[4].text, sees);
            if (!shown) return;
            kept[4].text = std::move(*shown);
        }
        rows.push_back(std::move(kept));
    }));
    if (may_quote) TRY(hide_quoted_values(name, rows));
    if (has_doubts) {
        TRY(forget_outdated_doubts());
        const auto doubts = std::ranges::find(system->columns, "doubts", &TableColumns::value_type::first);
        for (OwnedRow& row : rows)
            row[static_cast<std::size_t>(doubts - system->columns.begin())] =
                text_or_null(join_with(TRY(doubts_of_flow(row[0].text)), "\n"));
    }
    if (has_stored_bytes) {
        std::map<ObjectId, std::int64_t> differences = read_stored_differences(disk_, shard_dir_);
        const auto bytes = std::ranges::find(system->columns, "bytes", &TableColumns::value_type::first);
        for (OwnedRow& row : rows) {
            const std::int64_t raw = row[static_cast<std::size_t>(bytes - system->columns.begin())].integer;
            row.back().integer = std::max<std::int64_t>(raw + differences[id_of(row.back().integer)], 0);
        }
    }
    return add_rows(name, system->columns, std::move(rows));
}

// Those that read only what the key sees.
Result<OwnedRows> CatalogReader::plain_views_in_scope(const std::string& select) {
    constexpr std::size_t reads_column = 3;
    OwnedRows rows = TRY(select_rows(reader_, select));
    std::map<std::string, bool> is_seen;  // by the view's name in lower case
    for (const OwnedRow& row : rows)
        is_seen[lower_ascii(row[0].text)] = false;
    // A table that is not here may be in another shard. One that is here can be hidden although the scope has its name.
    const auto sees_table = [&](std::string_view table) {
        if (find(table) != nullptr) return true;
        if (!scope_.has(table)) return false;
        const sql::StreamScope limited = std::exchange(scope_, {});
        const auto present = look_up(table);
        scope_ = limited;
        return present && !present.value();
    };
    const auto sees_all = [&](std::string_view reads) {
        for (std::size_t at = 0; at < reads.size();) {
            const std::string_view table = reads.substr(at, reads.find(' ', at) - at);
            const auto view = is_seen.find(lower_ascii(table));
            if (view != is_seen.end() ? !view->second : !sees_table(table)) return false;
            at += table.size() + 1;
        }
        return true;
    };
    for (bool has_grown = true; std::exchange(has_grown, false);) {  // once for each step of the longest chain
        for (const OwnedRow& row : rows) {
            bool& seen = is_seen[lower_ascii(row[0].text)];
            if (!seen && sees_all(row[reads_column].text)) seen = has_grown = true;
        }
    }
    std::erase_if(rows, [&](const OwnedRow& row) { return !is_seen[lower_ascii(row[0].text)]; });
    return rows;
}

Result<StreamTableParts> CatalogReader::parts_of_stream(std::string_view name) {
    const Table* table = table_named(name);
    TRY(Status(status_));
    if (table == nullptr || table->stream == nullptr || table->object.is_view)
        return make_error(Errc::not_found, "there is no stream ", name);
    return parts_of(*table);
}

Result<StreamTableParts> CatalogReader::parts_of(const Table& table) {
    StreamTableParts parts;
    parts.disk = &disk_;
    parts.shard_dir = shard_dir_;
    parts.stream = table.stream;
    parts.aside = aside_;
    parts.counters = counters_;
    std::shared_ptr<CutWatch>& watch = cut_watches_[table.object.id];
    if (!watch) watch = TRY(CutWatch::open(reader_, table.stream, now_ms_));
    parts.cut_watch = watch;
    parts.customers = TRY(customer_filter(table));
    std::map<PartitionNo, Gaps> gaps = TRY(read_gaps(reader_, table.object.id));
    std::map<PartitionNo, log::ReadBound> bounds = TRY(read_bounds(reader_, table.object.id, "partition >= 0"));
    if (table.stream->is_table()) TRY(hide_erased_changes(reader_, table.object.id, bounds));
    for (const auto& [partition, bound] : bounds) {
        const std::int64_t gaps_below = std::max(gaps[partition].below, bound.hidden ? bound.hidden->below : 0);
        parts.partitions.push_back({partition, bound, gaps_below, gaps[partition].count});
    }
    parts.journal = TRY(read_journal_state(reader_, table.object.id));
    parts.fingerprint_key = fingerprint_key_;
    const OwnedValue known_ids =
        TRY(select_value(reader_, "SELECT state FROM main._known_ids WHERE stream = ?1", {id_value(table.object.id)}));
    if (!known_ids.text.empty()) parts.known_ids = TRY(dedup::KnownIds::decode(known_ids.text));
    return parts;
}

Warnings CatalogReader::cut_warnings() const {
    Warnings warnings;
    for (const auto& [stream, watch] : cut_watches_)
        if (std::optional<Warning> warning = watch ? watch->warning() : std::nullopt)
            warnings.push_back(std::move(*warning));
    return warnings;
}

Status CatalogReader::add_view(const Table& table) {
    return TRY(customer_filter(table)) ? add_view_source(table) : add_sql_view(table);
}

Status CatalogReader::add_sql_view(const Table& table) {
    const Object& view = table.object;
    if (table.kind == Kind::late) {
        const auto joined = view.is_view ? std::nullopt : joined_streams(view.statement);
        const std::string third = joined ? concat("iif(input = 0, ", store::quote_text(joined->first), ", ",
                                                  store::quote_text(joined->second), ") AS stream")
                                         : "window_start";
        const std::string key =
            table.shows_keys ? ", " + apply::late_key_sql(view.is_view) + " AS _row_key, 0 AS _is_state" : "";
        return reader_.add_view(table.shape.name,
                                concat("SELECT partition, \"offset\", ", third, ", event_time, raw", key, " FROM main.",
                                       store::quote_name(apply::late_table(view.id))));
    }
    std::string select = "SELECT ";
    for (std::size_t i = 0; i < table.shape.columns.size(); ++i)
        append_all(select, i > 0 ? ", c" : "c", i, " AS ", store::quote_name(table.shape.columns[i].first));
    return reader_.add_view(table.shape.name, select + " FROM main." + store::quote_name(apply::view_table(view.id)));
}

Status CatalogReader::add_with_keys(const Table& table) {
    const std::string rows = apply::view_table(table.object.id), keys = apply::keys_table(table.object.id);
    if (TRY(select_rows(reader_, "SELECT 1 FROM main.sqlite_master WHERE name = ?1", {Value::of(keys)})).empty())
        return Error{Errc::conflict, "another DELETE ended while this one ran"};
    std::string select = "SELECT ";
    for (std::size_t i = 0; i + 3 < table.shape.columns.size(); ++i)
        select += concat("c", i, " AS ", store::quote_name(table.shape.columns[i].first), ", ");
    const std::string state = select + "_k AS _row_key, 1 AS _is_state, NULL AS _group FROM main." + keys;
    if (table.kind != Kind::view) return reader_.add_view(table.shape.name, state);
    const std::string key = table.object.is_view ? "_k" : apply::row_version_sql(table.shape.columns.size() - 3);
    // The groups of a row view are listed once more, with their keys. A row has its `_k` in that column.
    return reader_.add_view(table.shape.name,
                            concat(state, " WHERE _k NOT IN (SELECT _k FROM main.", rows, ") UNION ALL ", select, key,
                                   ", 0, hex(_k) FROM main.", rows, " UNION ALL ", select, "_k, 2, _group FROM main.",
                                   keys, " WHERE _group IS NOT NULL"));
}

Status CatalogReader::add_source(const std::string& name, const std::string& shown,
                                 std::shared_ptr<store::TableSource> source) {
    if (notes_ != nullptr) source = make_explained_source(shown, std::move(source), *notes_);
    return reader_.add_source(name, std::move(source));
}

Status CatalogReader::add_rows(const std::string& name, const TableColumns& columns, OwnedRows rows) {
    std::vector<store::SourceColumn> source;
    for (const auto& [column, type] : columns)
        source.push_back({column, type == sql::some_uuid ? "TEXT" : type, false});
    return reader_.add_source(name, make_row_source(std::move(source), std::move(rows)));
}

std::vector<QueryColumn> columns_of(const std::vector<store::ResultColumn>& columns,
                                    const std::vector<std::string>& told_types,
                                    std::span<const sql::TimeBucket> buckets) {
    std::vector<QueryColumn> out;
    for (std::size_t i = 0; i < columns.size(); ++i) {
        const bool is_told = i < told_types.size() && !told_types[i].empty();
        out.push_back({columns[i].name, is_told ? told_types[i] : columns[i].declared_type});
        if (i < buckets.size()) out.back().bucket = buckets[i];
    }
    return out;
}

}  // namespace weir::query
