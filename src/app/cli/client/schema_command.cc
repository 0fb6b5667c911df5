#include "cli/client/schema_command.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "base/text.h"
#include "cli/detail/json.h"
#include "cli/shell/sql_command.h"
#include "sql/tokens.h"

#include <charconv>

namespace weir::cli {
namespace {

std::string versions_path(const std::string& subject) {
    return "subjects/" + percent_encoded(subject) + "/versions";
}

Result<std::string> schema_type_of(const SchemaWords& words) {
    const std::string type = lower_ascii(words.type);
    const auto is = [&](const char* name, const char* ending) {
        return type.empty() ? words.file.ends_with(ending) : type == name;
    };
    if (is("avro", ".avsc")) return std::string("AVRO");
    if (is("json", ".json")) return std::string("JSON");
    if (is("protobuf", ".proto")) return std::string("PROTOBUF");
    return Error{Errc::invalid_argument,
                 "give --type avro, json or protobuf, or a file whose name ends in .avsc, .json or .proto"};
}

Result<std::string> schema_request(const SchemaWords& words) {
    Json body = Json::object();
    body["schemaType"] = TRY(schema_type_of(words));
    body["schema"] = TRY(read_script(words.file));
    // As a JSON Schema it would accept every event.
    if (const Result<Json> text = parse_json(string_of(body["schema"]));
        words.type.empty() && body["schemaType"] == "JSON" && text && member(text.value(), "fields").is_array())
        body["schemaType"] = "AVRO";
    for (const std::string& reference : words.references) {
        const std::size_t equals = reference.find('='), colon = reference.rfind(':');
        const char* const end = reference.data() + reference.size();
        int version = 0;
        if (colon == std::string::npos || equals > colon ||
            std::from_chars(reference.data() + colon + 1, end, version).ptr != end || version < 1)
            return Error{Errc::invalid_argument, "--reference takes NAME=SUBJECT:VERSION, not " + reference};
        body["references"].push_back({{"name", reference.substr(0, equals)},
                                      {"subject", reference.substr(equals + 1, colon - equals - 1)},
                                      {"version", version}});
    }
    return to_text(body);
}

}  // namespace

Exit run_schema_list(const Console& console, Client& client, const std::string& subject, OutputFormat format) {
    SqlOptions options;
    options.format = format;
    options.statement =
        "SELECT subject, max(version) AS version, id, type, created_at FROM sys.schemas WHERE NOT deleted "
        "GROUP BY subject ORDER BY subject";
    if (!subject.empty()) {
        const Client::Outcome known = client.get("/registry/" + versions_path(subject) + "?deleted=true");
        if (!known.ok()) return report(console, known.problem);
        options.statement = "SELECT version, id, type, deleted, created_at FROM sys.schemas WHERE subject = " +
                            sql::quote_string(subject) + " ORDER BY version";
    }
    return run_sql(console, client, options);
}

Exit run_schema_get(const Console& console, Client& client, const SchemaWords& words) {
    const Client::Outcome answer =
        client.get("/registry/" + versions_path(words.subject) + "/" + percent_encoded(words.version));
    if (!answer.ok()) return report(console, answer.problem);
    const Result<Json> parsed = parse_json(answer.answer.body);
    std::string text = parsed ? string_of(member(parsed.value(), "schema")) : "";
    if (!text.ends_with('\n')) text += '\n';
    // A pipe gets the text as it is. A terminal gets it indented, and without what could move the cursor.
    if (const Result<Json> json = parse_json(text); json && console.out_is_terminal)
        text = to_text(json.value(), 2) + '\n';
    for (std::size_t at = 0; at < text.size();) {
        const std::string line = text.substr(at, text.find('\n', at) - at);
        console.write((console.out_is_terminal ? printable(line) : line) + '\n');
        at += line.size() + 1;
    }
    console.flush();
    return Exit::ok;
}

Result<Exit> run_schema_register(const Console& console, Client& client, const SchemaWords& words) {
    const std::string request = TRY(schema_request(words));
    Client::Outcome answer = client.post("/registry/" + versions_path(words.subject), "application/json", request);
    if (answer.ok())
        answer = client.post("/registry/subjects/" + percent_encoded(words.subject), "application/json", request);
    if (!answer.ok()) return report(console, answer.problem);
    const Json found = TRY(parse_json(answer.answer.body));
    console.write(printable(words.subject) + ": version " + std::to_string(integer_of(member(found, "version"))) +
                  ", id " + std::to_string(integer_of(member(found, "id"))) + '\n');
    console.flush();
    return Exit::ok;
}

Result<Exit> run_schema_check(const Console& console, Client& client, const SchemaWords& words) {
    const Client::Outcome answer =
        client.post("/registry/compatibility/" + versions_path(words.subject) + "?verbose=true", "application/json",
                    TRY(schema_request(words)));
    if (!answer.ok()) return report(console, answer.problem);
    const Json verdict = TRY(parse_json(answer.answer.body));
    const bool is_compatible = member(verdict, "is_compatible") == true;
    console.write((is_compatible ? "compatible with " : "incompatible with ") + printable(words.subject) + '\n');
    for (const Json& message : member(verdict, "messages"))
        console.write("  " + printable(string_of(message)) + '\n');
    console.flush();
    if (is_compatible && client.get("/registry/" + versions_path(words.subject)).answer.status == 404)
        console.say("the subject has no versions yet, so only the schema itself was checked");
    return is_compatible ? Exit::ok : Exit::conflict;
}

}  // namespace weir::cli
