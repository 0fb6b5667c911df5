#include "connect/detail/slots.h"

#include "base/ascii.h"
#include "base/format.h"
#include "sql/settle_stream.h"
#include "sql/tokens.h"

#include <algorithm>
#include <variant>

namespace weir::connect {
namespace {

constexpr std::size_t slot_name_bytes_max = 40;  // of the source's name: PostgreSQL allows 63 in all

Status create_mirror(const Parts& parts, const sql::ChangeConnector& said, const std::string& columns) {
    const std::string text = "CREATE TABLE IF NOT EXISTS " + sql::quoted_name(said.relation) + ' ' + columns;
    Result<sql::Statement> parsed = sql::parse(text);
    auto* const create = parsed ? std::get_if<sql::CreateStream>(&parsed.value()) : nullptr;
    if (create == nullptr)
        return Error{Errc::invalid_argument, "table " + said.relation + " cannot get the columns of " + said.target +
                                                 (parsed ? "" : ": " + parsed.error().detail) +
                                                 ". Create it first, with those that you need"};
    create->sent.text = text;
    TRY(sql::settle_stream(*create, nullptr, parts.catalog.snapshot()->format));
    TRY(parts.catalog.create(*create));
    return {};
}

}  // namespace

Status prepare_postgres_source(const Parts& parts, const AskPostgres& ask, Definition& definition) {
    using From = sql::ChangeConnector::From;
    const sql::ChangeConnector& said = definition.said;
    const auto present = parts.catalog.snapshot();
    TRY(require_format(present->format, Format::v4, "a PostgreSQL source"));
    const auto* const stream = present->streams.find(said.relation);
    const bool mirrors = stream == nullptr || stream->value->is_table();
    if (said.from == From::time || (said.from == From::now && mirrors))
        return Error{Errc::invalid_argument,
                     "a PostgreSQL source starts FROM BEGINNING, which copies all rows; into a stream also FROM NOW"};
    for (const Definition& other : definitions_in(*present->objects))
        if (mirrors && stream != nullptr && !other.slot.empty() && other.id != definition.id &&
            other.relation_id == stream->value->id.packed())
            return Error{Errc::conflict,
                         "table " + stream->name + " is already the mirror of source " + other.said.name};
    const Result<std::string> columns =
        ask(said.connection, {Message::Kind::describe, {said.target, mirrors ? "table" : ""}});
    if (!columns)
        return Error{columns.error().code == Errc::unsupported ? Errc::invalid_argument : Errc::conflict,
                     "source " + said.name + " cannot read " + said.target + ": " + columns.error().detail};
    std::string name = lower_ascii(said.name.substr(0, slot_name_bytes_max));
    std::ranges::replace_if(
        name, [](char c) { return (c < 'a' || c > 'z') && (c < '0' || c > '9'); }, '_');
    definition.slot = "weir_" + name + '_' + definition.id;
    return stream == nullptr ? create_mirror(parts, said, columns.value()) : Status();
}

Status drop_slot_of(const AskPostgres& ask, const Definition& definition) {
    const std::string& slot = definition.slot;
    const Result<std::string> dropped = ask(definition.said.connection, {Message::Kind::drop_slot, {slot}});
    if (dropped) return {};
    return Error{Errc::conflict,
                 "source " + definition.said.name +
                     " was dropped, but its replication slot was not: " + dropped.error().detail +
                     ". PostgreSQL keeps its WAL until you run there: SELECT pg_drop_replication_slot('" + slot +
                     "'); DROP PUBLICATION " + slot};
}

}  // namespace weir::connect
