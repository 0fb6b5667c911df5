#include "http/detail/ingest_plan.h"

#include "base/ascii.h"
#include "dialect/envelope.h"
#include "http/detail/cloud_event.h"
#include "http/detail/routes.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::http {
namespace {

constexpr std::size_t content_type_bytes_max = 200;  // of what is kept with dead letters

struct KnownType {
    std::string_view name;
    std::optional<record::BodyShape> shape;  // nullopt: only where the body looks like JSON
};

// Other types of JSON are taken as application/json. A 415 has to be the sender's mistake for sure: agents take it for
// good and drop their events.
constexpr std::array<KnownType, 12> known_types{{
    {"application/json", record::BodyShape::json},
    {"application/x-ndjson", record::BodyShape::ndjson},
    {"application/ndjson", record::BodyShape::ndjson},
    {"application/jsonl", record::BodyShape::ndjson},
    {"application/stream+json", record::BodyShape::ndjson},
    // Senders put batches under the one name and single events under the other (Debezium Server does).
    {"application/cloudevents+json", record::BodyShape::cloudevents},
    {"application/cloudevents-batch+json", record::BodyShape::cloudevents},
    {"application/cloudevents", record::BodyShape::cloudevents},  // JSON is the format that everybody must read
    {"application/cloudevents-batch", record::BodyShape::cloudevents},
    {"", std::nullopt},
    {"application/x-www-form-urlencoded", std::nullopt},  // what curl -d says when it is not told
    {"text/plain", std::nullopt},                         // what a page's fetch() says when it is not told
}};

constexpr std::string_view table_type = "text/csv";

constexpr const char* accept_lines =
    "Accept: application/json, application/x-ndjson, text/csv, application/cloudevents+json, "
    "application/cloudevents-batch+json\r\n";

constexpr std::size_t key_bytes_max = 256;

// The key itself: a quoted string of structured fields (RFC 8941, 3.3.3), or the bare text that most clients send.
// Errors: invalid_argument.
Result<std::string> key_of(const RequestHead& head) {
    const auto bad = [](const char* why) { return make_error(Errc::invalid_argument, "Idempotency-Key ", why); };
    if (head.idempotency_key_twice) return bad("appears twice");
    std::string_view text = trimmed(head.idempotency_key);
    std::string key;
    if (text.size() >= 2 && text.front() == '"' && text.back() == '"') {
        text = text.substr(1, text.size() - 2);
        for (std::size_t i = 0; i < text.size(); ++i) {
            if (text[i] == '"') return bad("contains a quote that is not escaped");
            if (text[i] == '\\' && (++i == text.size() || (text[i] != '"' && text[i] != '\\')))
                return bad("contains a backslash that escapes nothing");
            key += text[i];
        }
    } else {
        key = text;
    }
    if (key.empty()) return bad("is empty");
    if (key.size() > key_bytes_max) return bad("is longer than 256 bytes");
    if (std::ranges::any_of(key, [](char c) { return c < 0x20 || c > 0x7e; }))
        return bad("contains characters other than printable ASCII");
    return key;
}

// Other parameters are let pass: senders put marks of their own there. But what looks like a wish for a dry run and is
// none must not store anything.
Result<bool> wants_dry_run(const Parameters& parameters) {
    std::optional<bool> wanted;
    for (const auto& [name, value] : parameters) {
        std::string letters;
        for (const char c : name)
            if (c != '_' && c != '-') letters += lower_letter(c);
        if (letters != "dryrun") continue;
        const bool yes = value == "true" || value == "1", no = value == "false" || value == "0";
        if (name != "dry_run" || !(yes || no) || wanted)
            return bad_input("for a dry run, write dry_run=true exactly once; nothing was stored");
        wanted = yes;
    }
    return wanted.value_or(false);
}

std::optional<Problem> plan_envelopes(std::string_view each, intake::Plan& plan) {
    auto path = record::parse_sql_path(each);
    if (!path || path->size() > limits::path_steps_max)
        return problem_of({Errc::invalid_argument, "each must be the path of an array, such as each=$.metrics"});
    if (plan.table || plan.shape == record::BodyShape::cloudevents)
        return problem_of({Errc::invalid_argument, "each is for JSON and NDJSON, not for tables or CloudEvents"});
    plan.translate = [steps = std::move(*path)](std::string_view body, std::size_t bytes_max) {
        return dialect::read_envelopes(body, steps, bytes_max);
    };
    return std::nullopt;
}

intake::MadeEvent event_of_binary_mode(std::string_view front, std::string_view content_type, std::string_view body) {
    const CloudDataKind said = cloud_data_of(content_type);
    const bool json = said.kind ? *said.kind == CloudData::json : intake::looks_like_json(body);
    const CloudData kind = json ? CloudData::json : said.kind.value_or(said.otherwise);
    // curl's default type in front of JSON was not chosen by the sender.
    return make_cloud_event(front, json && !said.kind ? std::string_view() : trimmed(content_type), kind, body);
}

std::optional<Problem> check_json_charset(const MediaType& type) {
    if (is_utf8_charset(type.charset)) return std::nullopt;
    return unsupported_media("a CloudEvent must be UTF-8, but the charset is " + type.charset.substr(0, 50));
}

Problem unsupported_charset(const MediaType& type) {
    return unsupported_media(
        concat("the charset must be one of ", record::text_encodings_read, ", but it is ", type.charset.substr(0, 50)));
}

std::optional<Problem> plan_type(const RequestHead& head, intake::Plan& plan) {
    const MediaType type = media_type_of(head.content_type);
    const bool structured = starts_with_text(type.name, "application/cloudevents");
    if (!structured && means_cloud_event(head.cloud_fields)) {
        auto front = cloud_event_front(head.cloud_fields);
        Problem p{.code = std::string(record::reject_name(record::Reject::bad_cloudevent))};
        if (!front) p.detail = front.error().detail;
        if (!record::is_utf8(head.content_type)) p.detail = "Content-Type is not UTF-8";
        if (head.content_type.size() > content_type_bytes_max) p.detail = "Content-Type is longer than 200 bytes";
        if (!p.detail.empty()) return p;
        plan.shape = record::BodyShape::cloudevents;
        plan.make_event = [attributes = std::move(front).value(), sent_type = plan.content_type](
                              std::string_view body) { return event_of_binary_mode(attributes, sent_type, body); };
        return cloud_data_of(head.content_type).kind == CloudData::json ? check_json_charset(type) : std::nullopt;
    }
    const auto encoding = type.charset.empty() ? record::TextEncoding::utf8 : record::parse_text_encoding(type.charset);
    if (same_text(type.name, table_type)) {
        plan.shape = record::BodyShape::ndjson;
        intake::Table& table = plan.table.emplace();
        for (const auto& [name, value] : type.parameters) {
            if (const Status set = table.options.set(name, value); !set)
                return unsupported_media("in Content-Type, " + set.error().detail);
        }
        table.encoding = encoding;
        return encoding ? std::nullopt : std::optional(unsupported_charset(type));
    }
    const auto known =
        std::ranges::find_if(known_types, [&](const KnownType& k) { return same_text(k.name, type.name); });
    const bool is_other_json = known == known_types.end() && !structured && is_json_type(type.name);
    if (known == known_types.end() && !is_other_json) return unsupported_type(head.content_type);
    plan.shape = is_other_json ? record::BodyShape::json : known->shape;
    if (structured) return check_json_charset(type);
    // HTTP's former default, which some libraries still add whatever the bytes are.
    if (same_text(type.charset, "iso-8859-1"))
        return unsupported_media(
            "JSON must not have charset=iso-8859-1, because some libraries add that to UTF-8. Send charset=utf-8, or "
            "charset=windows-1252 if the text is Latin-1");
    plan.json_encoding = encoding;
    return encoding ? std::nullopt : std::optional(unsupported_charset(type));
}

}  // namespace

Answer webhook_consent(std::string_view allow) {
    return {.content_type = {},
            .headers = concat("WebHook-Allowed-Origin: *\r\nWebHook-Allowed-Rate: *\r\nAllow: ", allow, "\r\n")};
}

Problem unsupported_media(std::string detail, std::string headers) {
    return {
        .status = 415, .code = "unsupported_media_type", .detail = std::move(detail), .headers = std::move(headers)};
}

Problem unsupported_type(std::string_view type) {
    const char* taken =
        "; this route takes application/json and other types of JSON (an object or an array of objects), "
        "application/x-ndjson, application/ndjson, application/jsonl or application/stream+json (an object a line), "
        "text/csv (a table with a header), "
        "application/cloudevents+json and application/cloudevents-batch+json, and any type with the fields of a "
        "CloudEvent (ce-specversion, ce-id, ce-source, ce-type); a body without a type, or of text/plain, must begin "
        "with { or [";
    return unsupported_media(concat("Content-Type is ", type.empty() ? "missing" : type.substr(0, 100), taken),
                             accept_lines);
}

Problem unsupported_coding(std::string_view coding) {
    return unsupported_media(concat("Content-Encoding ", coding.substr(0, 100), " is not supported; use one of ",
                                    codings_taken, ", applied once, or identity"),
                             concat("Accept-Encoding: ", codings_taken, "\r\n"));
}

std::optional<Problem> plan_ingest(const RequestHead& head, std::string stream, intake::Plan& plan) {
    plan.stream = std::move(stream);
    plan.content_type = head.content_type.substr(0, content_type_bytes_max);
    const auto parameters = parse_query(query_of(head.target));
    if (!parameters) return problem_of(parameters.error());
    const auto dry_run = wants_dry_run(parameters.value());
    if (!dry_run) return problem_of(dry_run.error());
    plan.dry_run = dry_run.value();
    if (head.idempotency_key.data() != nullptr) {
        auto key = key_of(head);
        if (!key) return problem_of(key.error());
        plan.key = std::move(key).value();
    }
    const auto coding = coding_of(head.content_encoding);
    if (!coding) return unsupported_coding(head.content_encoding);
    plan.coding = *coding;
    if (head.content_type_twice) return unsupported_media("Content-Type appears twice");
    if (auto problem = plan_type(head, plan)) return problem;
    const auto each = parameter(parameters.value(), "each");
    return each ? plan_envelopes(*each, plan) : std::nullopt;
}

}  // namespace weir::http
