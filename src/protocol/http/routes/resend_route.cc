// POST /v1/streams/{stream}/dead-letters/resend: corrects one page of dead letters in a query, and sends them again.
#include "base/json_text.h"
#include "base/limits.h"
#include "binder/tokens.h"
#include "http/detail/call.h"
#include "http/detail/json_object.h"
#include "http/detail/read_wait.h"
#include "intake/resend.h"
#include "record/json.h"
#include "record/path.h"
#include "record/text_encoding.h"
#include "statement/execute.h"
#include "store/database.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::http {
namespace {

constexpr std::size_t page_letters_max = 500;
constexpr std::size_t page_letter_bytes_max = 4 * limits::mib;  // and the letter that exceeds it
constexpr std::size_t letter_edits_max = 32;

struct Resend {
    std::string where = "true";
    std::string corrected = "raw";  // SQL; ?1 is the request's body, so that values keep every digit
    std::vector<std::string> set_paths;
    std::optional<std::int64_t> id;
    std::optional<std::string> event;
    std::optional<record::TextEncoding> encoding;  // of the letters that are not UTF-8
    std::int64_t after = -1;
    bool is_dry_run = false;
};

// The condition must stay inside its parentheses.
Status check_letter_condition(const std::string& where) {
    if (where.find_first_not_of(" \t\r\n") == std::string::npos)
        return bad_input("where is empty; give a condition, or leave it out to resend all dead letters");
    int open = 0;
    const auto tokens = TRY(sql::tokenize(where));
    for (const sql::Token& token : tokens) {
        if (token.kind == sql::TokenKind::bad) return bad_input("where: " + sql::bad_token_reason(token));
        if (token.kind == sql::TokenKind::parameter) return bad_input("where takes no parameters");
        open += token.is("(") ? 1 : token.is(")") ? -1 : 0;
        if (open < 0) break;
    }
    if (open != 0) return bad_input("where has unbalanced parentheses");
    return {};
}

Result<std::string> corrected_sql(const Json& set) {
    if (set.empty()) return std::string("raw");
    if (set.size() > letter_edits_max) return bad_input("set has more than 32 entries");
    std::string edits;
    for (std::size_t i = 0; i < set.size(); ++i) {
        const Json& edit = set[i];
        if (edit.size() != 2 || !edit.contains("value") || !edit.contains("path") || !edit["path"].is_string() ||
            !edit["path"].get<std::string>().starts_with("$."))
            return bad_input(R"(each entry of set must look like {"path": "$.status", "value": 200})");
        edits +=
            concat(", ", store::quote_text(edit["path"].get<std::string>()), ", json(?1 -> '$.set[", i, "].value')");
    }
    return "iif(typeof(raw) = 'text' AND json_valid(raw), json_set(raw" + edits + "), raw)";
}

Result<record::TextEncoding> parse_letter_encoding(const std::string& name) {
    const std::optional<record::TextEncoding> encoding = record::parse_text_encoding(name);
    if (!encoding) return bad_input(concat("encoding must be one of ", record::text_encodings_read));
    if (record::is_utf16(*encoding)) return bad_input("encoding cannot be UTF-16; send the original file again");
    return *encoding;
}

// A line of a log was escaped for JSON byte by byte, so a second byte that equals a backslash is there twice. Such a
// letter stays invalid, because the extra backslash would change the character after it.
void decode_letter(record::TextEncoding encoding, std::string& event) {
    if (record::is_utf8(event)) return;
    std::string text = record::decoded_lines(encoding, event);
    const bool has_backslash_in_character = std::ranges::count(text, '\\') != std::ranges::count(event, '\\');
    if (!has_backslash_in_character || event.find(R"(\\)") == std::string::npos) event = std::move(text);
}

Result<Resend> parse_resend(std::string_view body) {
    Resend resend;
    const Json json = TRY(read_json_object(body, R"(the body must be a JSON object, such as {"dry_run": true})"));
    for (const auto& [name, value] : json.items()) {
        const bool is_id = value.is_number_unsigned() && value.get<std::int64_t>() >= 0;
        if (name == "where" && value.is_string())
            resend.where = value.get<std::string>();
        else if (name == "set" && value.is_array())
            resend.corrected = TRY(corrected_sql(value));
        else if (name == "id" && is_id)
            resend.id = value.get<std::int64_t>();
        else if (name == "event" && value.is_string())
            resend.event = value.get<std::string>();
        else if (name == "encoding" && value.is_string())
            resend.encoding = TRY(parse_letter_encoding(value.get<std::string>()));
        else if (name == "after" && is_id)
            resend.after = value.get<std::int64_t>();
        else if (name == "dry_run" && value.is_boolean())
            resend.is_dry_run = value.get<bool>();
        else
            return bad_input(name.substr(0, 100) +
                             " is unknown or has the wrong type; use where (text), set (array), id (number), event "
                             "(text), encoding (text), after (number) and dry_run (boolean)");
    }
    if (resend.event && (!resend.id || json.contains("set")))
        return bad_input("event replaces one dead letter: give its id, and no set");
    if (resend.encoding && resend.corrected != "raw")
        return bad_input("set cannot change a dead letter that is not UTF-8; give either encoding or set");
    TRY(check_letter_condition(resend.where));
    if (json.contains("set"))
        for (const Json& edit : json["set"])
            resend.set_paths.push_back(edit["path"].get<std::string>());
    return resend;
}

// Without quotes, and with a dot at the end, so that a path begins with those of its parents.
std::string comparable_path(const std::string& path) {
    const auto steps = record::parse_path(path);
    if (!steps) return path + ".";
    std::string text = "$.";
    for (const record::PathStep& step : steps.value())
        text += (step.index < 0 ? step.name : std::to_string(step.index)) + ".";
    return text;
}

// For several letters: those that become duplicates would count as resent, and could never be sent again.
Status check_dedup_key_is_kept(const record::Schema& schema, const Resend& resend) {
    for (const int index : schema.dedup_key) {
        const record::Column& column = schema.columns[static_cast<std::size_t>(index)];
        for (const std::string& path : resend.set_paths)
            if (comparable_path(column.path_text).starts_with(comparable_path(path)))
                return bad_input("set gives several dead letters the same " + column.name +
                                 ", which is part of the DEDUP KEY, so all but one could be dropped as duplicates for "
                                 "good; nothing was resent. Select one letter at a time, such as with where id = 7");
    }
    return {};
}

// Rows of id, whether it is a CloudEvent, the event, its key and its headers.
// It stops the query when the page is full.
class LetterPage final : public query::ResultSink {
  public:
    bool columns(const std::vector<query::QueryColumn>& columns) override { return columns.size() == 5; }
    bool row(const std::vector<store::Value>& values) override {
        for (std::size_t i = 0; i < values.size(); ++i)
            if (!part({.column = i, .value = values[i]})) return false;
        return true;
    }
    bool part(const query::RowPart& part) override {
        if (part.column == 0) {
            is_full = letters.size() == page_letters_max || bytes_ >= page_letter_bytes_max;
            if (is_full) return false;
            letters.emplace_back().id = part.value.integer;
        } else if (part.column == 1) {
            letters.back().is_cloud_event = part.value.integer == 1;
        } else if (part.value.type != store::ValueType::null) {
            intake::Letter& letter = letters.back();
            if (part.column == 3 && !letter.key) letter.key.emplace();
            (part.column == 2 ? letter.event : part.column == 3 ? *letter.key : letter.headers) += part.value.text;
            bytes_ += part.value.text.size();
        }
        return true;
    }
    std::vector<intake::Letter> letters;
    bool is_full = false;

  private:
    std::size_t bytes_ = 0;
};

Status read_letters(const RouteContext& context, const Call& call, const std::string& stream, const Resend& resend,
                    LetterPage& page) {
    statement::Request request;
    request.stays_here = true;
    // The letters are scanned in order of id. ORDER BY would read all that are left for each page, and the CASE keeps
    // SQLite from choosing another order for the condition.
    const std::string after = std::to_string(resend.after);
    request.text =
        concat("SELECT id, content_type LIKE 'application/cloudevents%', ", resend.corrected, ", _key, _headers FROM ",
               store::quote_name(stream + "_dead_letters"), " WHERE id > ", after,
               resend.id ? concat(" AND id = ", *resend.id) : "",
               " AND id NOT IN (SELECT id FROM sys.resent WHERE stream = ", store::quote_text(stream), " AND id > ",
               after, ") AND CASE WHEN (", resend.where, "\n) THEN 1 END LIMIT ", page_letters_max + 1);
    if (resend.corrected != "raw") request.parameters.push_back({.type = store::ValueType::text, .text = call.body});
    request.arrived_us = call.arrived_us;
    request.committed = call.committed;
    bool is_current = true;
    request.on_read = [&is_current](const statement::Freshness& read, std::int64_t) { is_current = read.is_current(); };
    const statement::Outcome outcome = statement::execute(context.statements, call.caller, request, page);
    // A node that lags may not know that a letter was resent.
    if (!is_current) return Error{Errc::overloaded, "this node is behind the log; nothing was resent, try again"};
    if (outcome.summary || page.is_full) return {};
    const Error& error = outcome.summary.error();
    return Error{error.code == Errc::not_found ? Errc::invalid_argument : error.code, error.detail};
}

void append_letter(std::string& out, const intake::Letter& letter) {
    constexpr auto outcomes = std::to_array<std::string_view>({"stored", "duplicate", "invalid", "already_resent"});
    append_comma(out);
    out += '{';
    append_members(out, {{"id", letter.id}, {"outcome", outcomes.at(static_cast<std::size_t>(letter.outcome))}});
    if (letter.outcome == intake::Letter::Outcome::invalid)
        append_members(out, {{"reason", record::reject_name(letter.reason)}, {"message", letter.message}});
    else if (letter.place)
        append_members(out, {{"partition", letter.place->partition}, {"offset", letter.place->offset}});
    out += '}';
}

}  // namespace

Result<Answer> handle_resend(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    TRY(check_known(parameters, {}));
    const Resend resend = TRY(parse_resend(call.body));
    const auto [snapshot, stream, shard] = TRY(called_stream(context, call));
    LetterPage page;
    TRY(read_letters(context, call, stream->name, resend, page));
    if (page.letters.size() > 1 || page.is_full) TRY(check_dedup_key_is_kept(stream->schema, resend));
    if (resend.encoding)
        for (intake::Letter& letter : page.letters)
            decode_letter(*resend.encoding, letter.event);
    if (resend.event && !page.letters.empty()) page.letters.front().event = *resend.event;
    const intake::Parts parts{context.parts.catalog, context.parts.metrics, context.parts.clock};
    const LogIndex index = TRY(intake::resend(parts, stream, page.letters, resend.is_dry_run));

    std::string out = "{";
    append_members(out, {{"stream", stream->name}, {"dry_run", resend.is_dry_run}});
    out += ",\"letters\":[";
    for (const intake::Letter& letter : page.letters)
        append_letter(out, letter);
    out += "],\"next\":" + (page.is_full ? std::to_string(page.letters.back().id) : "null");
    append_member(out, "applied_index", index_text(shard.id(), index));
    return Answer{.body = out + "}\n"};
}

}  // namespace weir::http
