// The objects of definitions/indexes.h.
#include "base/ascii.h"
#include "base/crc32c.h"
#include "base/format_rules.h"
#include "base/json.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "binder/tokens.h"
#include "definitions/indexes.h"
#include "definitions/kinds/kinds.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::size_t relation_member = 0, name_member = 1, columns_member = 2, numbers_member = 3,
                      positions_member = 4, unique_member = 5;

// Recognises a relation by its id. A replacement of a view has another id, and takes over the name.
record::StreamPtr relation_of(const Definitions& present, const IndexDefinition& index) {
    record::StreamPtr named = present.source(index.relation_name);
    if (named != nullptr && named->id == index.relation) return named;
    for (const auto& [name, flow] : present.views)
        if (flow->id == index.relation) return present.source(name);
    return named;
}

}  // namespace

// sys.indexes reads these members by their places.
CatalogKinds index_kinds() {
    return {{.name = index_kind_name,
             .noun = "index",
             .nouns = "indexes",
             .since = since::indexes,
             .members = {{.name = "relation_id", .bytes_max = 20},
                         {.name = "relation", .bytes_max = limits::kib},
                         {.name = "columns", .bytes_max = 64 * limits::kib},
                         {.name = "numbers", .bytes_max = limits::kib},
                         {.name = "positions", .bytes_max = limits::kib},
                         {.name = "is_unique", .bytes_max = 1},
                         {.name = "oid", .bytes_max = 20},
                         {.name = "statement", .bytes_max = 64 * limits::kib}},
             .count_max = indexes_max,
             .bytes_max = limits::gib,  // out of reach, because a rename must never be refused
             .is_claimed = true,
             .is_bookkeeping = true}};
}

IndexDefinition IndexDefinition::of(std::string_view name, const ObjectBody& body) {
    IndexDefinition index{std::string(name),
                          ObjectId::from_packed(leading_number<std::uint64_t>(body.at(relation_member))),
                          body.at(name_member)};
    index.is_unique = body.at(unique_member) == "1";
    const auto list = [&body](std::size_t member) { return Json::parse(body.at(member), nullptr, false); };
    const Json names = list(columns_member), numbers = list(numbers_member), positions = list(positions_member);
    const bool is_sound = names.is_array() && numbers.is_array() && positions.is_array() &&
                          names.size() == numbers.size() && names.size() == positions.size();
    for (std::size_t c = 0; is_sound && c < names.size(); ++c) {
        if (names[c].is_string() && numbers[c].is_number_unsigned() && positions[c].is_number_unsigned())
            index.columns.push_back(
                {names[c].get<std::string>(), numbers[c].get<std::uint32_t>(), positions[c].get<std::size_t>() - 1});
    }
    return index;
}

ObjectBody IndexDefinition::body() const {
    Json names = Json::array(), numbers = Json::array(), positions = Json::array();
    for (const Column& column : columns) {
        names.push_back(column.name);
        numbers.push_back(column.number);
        positions.push_back(column.place + 1);
    }
    // PostgreSQL's catalog gives relations the numbers below 2^31.
    const std::uint32_t oid = crc32c(0, "index " + lower_ascii(name)) | 1U << 31;
    return {std::to_string(relation.packed()),
            relation_name,
            names.dump(-1, ' ', false, Json::error_handler_t::replace),
            numbers.dump(),
            positions.dump(),
            is_unique ? "1" : "0",
            std::to_string(oid),
            statement()};
}

std::string IndexDefinition::statement() const {
    std::string text = concat("CREATE ", is_unique ? "UNIQUE " : "", "INDEX ", sql::quoted_if_needed(name), " ON ",
                              sql::quoted_if_needed(relation_name), " (");
    for (const Column& column : columns)
        append_all(text, &column == columns.data() ? "" : ", ", sql::quoted_if_needed(column.name));
    return text + ')';
}

// A view's key may have parts that are no columns. Their place is -1, which no index has.
bool IndexDefinition::has_key_of(const record::Stream& rows) const {
    return !rows.primary_key.empty() && std::ranges::all_of(rows.primary_key, [this](int place) {
        return std::ranges::count(columns, static_cast<std::size_t>(place), &Column::place) > 0;
    });
}

std::vector<IndexDefinition> indexes_in(const ObjectMap& objects) {
    std::vector<IndexDefinition> all;
    for (const auto& [name, object] : objects_of(objects, *find_catalog_kind(index_kind_name)))
        all.push_back(IndexDefinition::of(name, object->body));
    return all;
}

std::optional<IndexDefinition> find_index(const ObjectMap& objects, std::string_view name) {
    for (const auto& [own_name, object] : objects_of(objects, *find_catalog_kind(index_kind_name)))
        if (same_text(own_name, name)) return IndexDefinition::of(own_name, object->body);
    return std::nullopt;
}

std::size_t indexable_columns(const record::Stream& rows) {
    return rows.schema.columns.size() - 1;  // the last is `_deleted`
}

Status check_new_index(const ObjectMap& objects, const IndexDefinition& index) {
    if (find_index(objects, index.name))
        return make_error(Errc::already_exists, "index ", index.name,
                          " already exists with another definition: drop it first, or choose another name");
    const std::string id = std::to_string(index.relation.packed());
    const auto is_of_relation = [&id](const auto& named) { return named.second->body.at(relation_member) == id; };
    const auto all = objects_of(objects, *find_catalog_kind(index_kind_name));
    if (std::cmp_greater_equal(std::ranges::count_if(all, is_of_relation), relation_indexes_max))
        return make_error(Errc::too_large, index.relation_name, " has ", relation_indexes_max,
                          " indexes, which is the limit: drop some first");
    return {};
}

std::optional<IndexDefinition> followed_index(const Definitions& present, IndexDefinition index) {
    const record::StreamPtr rows = relation_of(present, index);
    if (rows == nullptr || !rows->is_table() || index.columns.empty()) return std::nullopt;
    for (IndexDefinition::Column& column : index.columns) {
        int place = rows->id == index.relation ? rows->schema.numbered(column.number) : -1;
        if (place < 0) place = rows->schema.column(column.name);
        if (place < 0 || std::cmp_greater_equal(place, indexable_columns(*rows))) return std::nullopt;
        const record::Column& now = rows->schema.columns[static_cast<std::size_t>(place)];
        column = {now.name, now.number, static_cast<std::size_t>(place)};
    }
    index.relation = rows->id;
    index.relation_name = rows->name;
    index.is_unique = index.is_unique && index.has_key_of(*rows);
    return index;
}

}  // namespace weir::apply
