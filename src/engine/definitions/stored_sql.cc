#include "definitions/stored_sql.h"

#include "base/ascii.h"
#include "base/crc32c.h"
#include "base/json.h"
#include "base/json_text.h"
#include "base/limits.h"
#include "base/message.h"
#include "base/number_text.h"
#include "base/semantics_rules.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "definitions/plain_view.h"
#include "definitions/saved_query.h"
#include "sql/same_sql.h"

#include <algorithm>

namespace weir::apply {
namespace {

constexpr std::size_t view_depth_max = 16;  // more than a query accepts

// Calls `visit` with the part and the SQL of each text, and stores what it makes of the SQL.
void visit_texts(const CatalogKind& kind, ObjectBody& body,
                 const std::function<void(const std::string&, std::string&)>& visit) {
    const auto in_json = [&visit](std::string& member, const char* key) {
        OrderedJson json = json_or_null(member);
        const OrderedJson before = json;
        for (std::size_t i = 0; i < (json.is_array() ? json.size() : 1); ++i) {
            OrderedJson& item = json.is_array() ? json[i] : json;
            if (!item.contains(key) || !item[key].is_string()) continue;
            visit(!json.is_array()         ? ""
                  : item.contains("title") ? concat("tile \"", item.value("title", ""), '"')
                                           : "variable " + item.value("name", ""),
                  item[key].get_ref<std::string&>());
        }
        if (json != before) member = json_text(json);
    };
    if (kind.name == "alert") return in_json(body[2], "query");
    if (kind.name != "dashboard") return visit("", body[0]);
    in_json(body[DashboardMember::tiles], "sql");
    in_json(body[DashboardMember::variables], "sql");
}

ObjectBody body_with_texts(const StoredSql& object) {
    ObjectBody body = object.body;
    auto text = object.texts.begin();
    visit_texts(*object.kind, body, [&text](const std::string&, std::string& own) { own = (text++)->bound.sql; });
    return body;
}

std::size_t place_of_binding(const CatalogKind& kind) {
    return static_cast<std::size_t>(std::ranges::find_if(kind.members, is_binding) - kind.members.begin());
}

// Absent members do not count, so a version that knows more members gets the same checksum.
std::uint32_t body_checksum(const ObjectBody& body, std::size_t left_out = SIZE_MAX) {
    std::uint32_t checksum = 0;
    for (std::size_t i = 0; i < body.size(); ++i)
        if (i != left_out && !body[i].empty()) checksum = crc32c(crc32c(checksum, concat(i, '\0')), body[i]);
    return checksum;
}

const Json& binding_field(const Json& json, const char* name) {
    static const Json absent;
    const auto at = json.find(name);
    return at == json.end() ? absent : *at;
}

std::string binding_string(const Json& json) {
    return json.is_string() ? json.get<std::string>() : std::string();
}

sql::BoundSql binding_from(const Json& json) {
    sql::BoundSql bound{binding_string(binding_field(json, "sql")), binding_string(binding_field(json, "columns"))};
    bound.has_old_rules = binding_field(json, "semantics").is_null();
    for (const Json& one : binding_field(json, "tables")) {
        sql::BoundSql::Table table{binding_string(binding_field(one, "name"))};
        for (const Json& column : binding_field(one, "columns"))
            table.columns.push_back(binding_string(column));
        for (const Json& column : binding_field(one, "renamed"))
            table.renamed.push_back(binding_string(column));
        if (!table.renamed.empty()) table.renamed.resize(table.columns.size());
        for (const Json& identity : binding_field(one, "identities"))
            if (table.identities.size() < table.columns.size()) table.identities.push_back(binding_string(identity));
        if (const Json& hidden = binding_field(one, "hidden"); hidden.is_number_unsigned())
            table.hidden = std::min(hidden.get<std::size_t>(), table.columns.size());
        table.has_members = binding_field(one, "has_members") == true;
        table.replaced = binding_string(binding_field(one, "replaced"));
        for (const Json& column : binding_field(one, "undeclared"))
            table.undeclared.push_back(binding_string(column));
        bound.tables.push_back(std::move(table));
    }
    return bound;
}

Json binding_json(const sql::BoundSql& bound) {
    Json json = {{"sql", bound.sql}, {"tables", Json::array()}};
    if (!bound.columns.empty()) json["columns"] = bound.columns;
    if (!bound.has_old_rules) json["semantics"] = since::corrected_results;
    for (const sql::BoundSql::Table& table : bound.tables) {
        Json one = {{"name", table.name}, {"columns", table.columns}};
        if (table.hidden > 0) one["hidden"] = table.hidden;
        if (table.has_members) one["has_members"] = true;
        if (!table.renamed.empty()) one["renamed"] = table.renamed;
        if (!table.identities.empty()) one["identities"] = table.identities;
        if (!table.replaced.empty()) one["replaced"] = table.replaced;
        if (!table.undeclared.empty()) one["undeclared"] = table.undeclared;
        json["tables"].push_back(std::move(one));
    }
    return json;
}

Json bindings_json(const StoredSql& object) {
    Json json = {{"texts", Json::array()}};
    if (object.digest) json["digest"] = os::hex_of(*object.digest);
    for (const StoredText& text : object.texts) {
        Json one = {{"part", text.part}, {"bound", binding_json(text.bound)}};
        for (const sql::BoundSql& earlier : text.earlier)
            one["earlier"].push_back(binding_json(earlier));
        json["texts"].push_back(std::move(one));
    }
    return json;
}

}  // namespace

CatalogKind::Member binding_member() {
    return {.name = "binding", .bytes_max = limits::mib, .is_json = true, .is_appended = true};
}

bool is_binding(const CatalogKind::Member& member) {
    return member.name == "binding";
}

std::optional<std::size_t> binding_place(const CatalogKind& kind) {
    const std::size_t place = place_of_binding(kind);
    return place < kind.members.size() ? std::optional(place) : std::nullopt;
}

std::string encode_binding(const sql::BoundSql& bound) {
    return json_text(binding_json(bound));
}

Result<sql::BoundSql> decode_binding(std::string_view text) {
    sql::BoundSql bound = binding_from(json_or_discarded<Json>(text));
    if (!bound.sql.empty()) return bound;
    return Error{Errc::invalid_argument, "binding is malformed: send it as the server gave it"};
}

StoredSql StoredSql::of(const CatalogKind& kind, std::string_view name, ObjectBody body) {
    body.resize(kind.members.size());
    StoredSql object{&kind, std::string(name), std::move(body)};
    const Json json = json_or_null<Json>(object.body[place_of_binding(kind)]);
    object.digest = os::parse_digest(binding_string(binding_field(json, "digest")));
    const Json& bindings = binding_field(json, "texts");
    visit_texts(kind, object.body, [&](const std::string& part, const std::string& own) {
        StoredText text{part, {own, kind.name == plain_view_kind_name ? object.body[PlainViewMember::columns] : ""}};
        text.bound.has_old_rules = true;
        if (const std::size_t i = object.texts.size(); bindings.is_array() && i < bindings.size()) {
            sql::BoundSql bound = binding_from(binding_field(bindings[i], "bound"));
            text.bound.tables = std::move(bound.tables);
            text.bound.has_old_rules = bound.has_old_rules;
            for (const Json& earlier : binding_field(bindings[i], "earlier"))
                text.earlier.push_back(binding_from(earlier));
        }
        object.texts.push_back(std::move(text));
    });
    return object;
}

std::optional<StoredSql> StoredSql::find(const ObjectMap& objects, const std::string& kind, const std::string& name) {
    const auto at = objects.find({kind, name});
    if (at == objects.end()) return std::nullopt;
    return of(*find_catalog_kind(kind), name, at->second->body);
}

std::vector<StoredSql> StoredSql::all(const ObjectMap& objects, std::string_view table) {
    const auto may_name_it = [wanted = lower_ascii(table)](const std::string& member) {
        return lower_ascii(member).find(wanted) != std::string::npos;
    };
    std::vector<StoredSql> found;
    for (const CatalogKind& one : catalog_kinds()) {
        if (!binding_place(one)) continue;
        for (const auto& [own_name, object] : objects_of(objects, one))
            if (std::ranges::any_of(object->body, may_name_it)) found.push_back(of(one, own_name, object->body));
    }
    return found;
}

bool StoredSql::is_bound() const {
    return !body[place_of_binding(*kind)].empty();
}

std::string StoredSql::title() const {
    return concat(kind->name == "alert" ? kind->name : kind->noun, ' ', name);
}

std::string StoredSql::binding_of(std::string_view text) const {
    for (const StoredText& one : texts)
        if (one.bound.sql == text && !text.empty() && (!one.bound.tables.empty() || one.bound.has_old_rules))
            return encode_binding(one.bound);
    return {};
}

std::map<std::string, std::string> StoredSql::bindings() const {
    std::map<std::string, std::string> by_text;
    for (const StoredText& one : texts)
        by_text[one.bound.sql] = binding_of(one.bound.sql);
    return by_text;
}

std::pair<const StoredText*, const sql::BoundSql*> StoredSql::version_like(const sql::BoundSql& wanted) const {
    const auto is_like = [&wanted](const sql::BoundSql& own) {
        return own.columns == wanted.columns && sql::is_same_query(own.sql, wanted.sql);
    };
    for (const StoredText& text : texts)
        if (text.bound.sql == wanted.sql && is_like(text.bound)) return {&text, &text.bound};
    for (const StoredText& text : texts)
        if (is_like(text.bound)) return {&text, &text.bound};
    for (const StoredText& text : texts)
        if (const auto at = std::ranges::find_if(text.earlier, is_like); at != text.earlier.end()) return {&text, &*at};
    return {};
}

os::Digest StoredSql::text_digest() const {
    const ObjectBody own = body_with_texts(*this);
    if (kind->name != "dashboard")
        return os::Sha256().of(concat(own[QueryMember::sql], '\0', own[QueryMember::parameters]));
    std::vector<std::string> queries;
    for (const Json& tile : json_or_null<Json>(own[DashboardMember::tiles]))
        queries.push_back(tile.value("sql", ""));
    std::ranges::sort(queries);  // moving a tile ends no token
    std::string list = "[";
    for (const std::string& query : queries) {
        append_comma(list);
        append_json_string(list, query);
    }
    return os::Sha256().of(concat(list, ']', own[DashboardMember::variables]));
}

ObjectBody StoredSql::stored() const {
    ObjectBody next = body_with_texts(*this);
    next[place_of_binding(*kind)] = json_text(bindings_json(*this));
    return next;
}

log::ObjectPut StoredSql::rebinding() const {
    Json json = bindings_json(*this);
    json["replaces"] = body_checksum(body);
    log::ObjectPut put{kind->name, name, body_with_texts(*this)};
    put.body[place_of_binding(*kind)] = json_text(json);
    return put;
}

// The leader may rebind the object at any time, which must not make a rename fail.
log::Restated StoredSql::restatement() const {
    log::Restated reader{{}, concat(kind->name, '/', name), body_checksum(body, place_of_binding(*kind)), {}};
    MessageWriter out(reader.text);
    out(stored());
    return reader;
}

Result<bool> is_rebinding(const CatalogKind& kind, const ObjectBody* present, const ObjectBody& next) {
    if (!binding_place(kind)) return false;
    const Json json = json_or_null<Json>(next[place_of_binding(kind)]);
    if (!json.contains("replaces")) return false;
    if (present != nullptr && json["replaces"] == body_checksum(*present)) return true;
    return make_error(Errc::conflict, "the ", kind.noun, " was changed at the same time");
}

std::optional<log::ObjectPut> restated_object(const ObjectMap& objects, const log::Restated& reader) {
    const std::size_t slash = reader.name.find('/');
    const bool is_whole = slash != std::string::npos;  // before format 7, it is only the query of a plain view
    const auto at = objects.find(is_whole ? ObjectName(reader.name.substr(0, slash), reader.name.substr(slash + 1))
                                          : ObjectName(plain_view_kind_name, reader.name));
    if (at == objects.end()) return std::nullopt;
    const CatalogKind& kind = *find_catalog_kind(at->first.first);
    const ObjectBody& present = at->second->body;
    log::ObjectPut put{kind.name, at->first.second, {}};
    if (is_whole) {
        MessageReader in(reader.text);
        in(put.body);
        if (!in.is_whole() || body_checksum(present, place_of_binding(kind)) != reader.version) return std::nullopt;
        put.body.resize(present.size());
    } else {
        if (leading_number<std::uint64_t>(present[PlainViewMember::revision]) != reader.version) return std::nullopt;
        put.body = present;
        put.body[PlainViewMember::sql] = reader.text;
        put.body[place_of_binding(kind)].clear();
    }
    return put;
}

std::string select_stored_sql() {
    std::vector<std::string> selects;
    for (const CatalogKind& kind : catalog_kinds()) {
        if (!binding_place(kind)) continue;
        selects.push_back(
            concat("SELECT o.kind AS kind, o.name AS name, nullif(json_extract(t.value, '$.part'), '') AS part, "
                   "json_extract(t.value, '$.bound.sql') AS sql, json_extract(t.value, '$.bound') AS binding "
                   "FROM main._catalog_objects o CROSS JOIN json_each(o.m",
                   place_of_binding(kind), ", '$.texts') t WHERE o.kind = '", kind.name, '\''));
    }
    return join_with(selects, " UNION ALL ");
}

// Recurses through find(), at most view_depth_max deep. A view that reads itself finds its own empty entry.
const Relations::Relation& Relations::relation(std::string_view name) {
    static const Relation too_deep;
    if (depth_ == view_depth_max) return too_deep;
    const auto [at, is_new] = known_.try_emplace(lower_ascii(name));
    Relation& found = at->second;
    if (!is_new) return found;
    found.view = views_(std::string(name));
    if (found.view) {
        ++depth_;
        found.shape = found.view->result_shape([this](std::string_view read) { return find(read); });
        --depth_;
        if (found.shape) found.shape->name = name;
    } else if (const sql::TableShape* shape = tables_(name)) {
        found.shape = *shape;
    }
    return found;
}

const sql::TableShape* Relations::find(std::string_view name) {
    const Relation& found = relation(name);
    return found.shape ? &*found.shape : nullptr;
}

const sql::BoundSql* Relations::view(std::string_view name) {
    const Relation& found = relation(name);
    return found.view ? &*found.view : nullptr;
}

sql::BoundSql Relations::bind(const sql::BoundSql& text) {
    return text.bound_to([this](std::string_view name) { return find(name); });
}

std::optional<sql::Drift> Relations::drift(const sql::BoundSql& text) {
    return text.drift([this](std::string_view name) { return find(name); },
                      [this](const auto& table, const auto& column) { return has_other_path(table, column); });
}

// A plain view may have the column from any stream behind it.
bool Relations::has_other_path(const std::string& table, const std::string& column) {
    std::vector<std::string> names{table};
    for (std::size_t i = 0; i < names.size(); ++i) {
        if (const sql::BoundSql* plain = view(names[i])) {
            for (const sql::BoundSql::Table& read : plain->tables)
                if (!sql::find_named(names, read.name)) names.push_back(read.name);
        } else if (const record::StreamPtr stream = streams_(names[i]); stream && stream->schema.column(column) >= 0) {
            const auto& path = stream->schema.columns[static_cast<std::size_t>(stream->schema.column(column))].path;
            if (path.size() != 1 || path[0].name != column) return true;
        }
    }
    return false;
}

std::optional<sql::BoundSql> bound_plain_view(const ObjectMap& objects, std::string_view name) {
    const std::optional<PlainView> view = find_plain_view(objects, name);
    const auto stored = view ? StoredSql::find(objects, plain_view_kind_name, view->name) : std::nullopt;
    return stored ? std::optional(stored->texts[0].bound) : std::nullopt;
}

}  // namespace weir::apply
