// `weir schema ls|get|register|check`: the schema registry from the command line.
#include "base/ascii.h"
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "cli/command.h"
#include "cli/detail/json.h"
#include "cli/shell/sql_command.h"

namespace weir::cli {
namespace {

struct SchemaWords {
    std::string subject;
    std::string version = "latest";
    std::string file;                     // "-": stdin
    std::string type;                     // "": by the file's name
    std::vector<std::string> references;  // NAME=SUBJECT:VERSION
};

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
    const bool has_fields = member(parse_or_null(string_of(body["schema"])), "fields").is_array();
    if (words.type.empty() && body["schemaType"] == "JSON" && has_fields) body["schemaType"] = "AVRO";
    for (const std::string& reference : words.references) {
        const std::size_t equals = reference.find('='), colon = reference.rfind(':');
        const int version = number_from<int>(reference.substr(colon + 1)).value_or(0);
        if (colon == std::string::npos || equals > colon || version < 1)
            return make_error(Errc::invalid_argument, "--reference takes NAME=SUBJECT:VERSION, not ", reference);
        body["references"].push_back({{"name", reference.substr(0, equals)},
                                      {"subject", reference.substr(equals + 1, colon - equals - 1)},
                                      {"version", version}});
    }
    return to_text(body);
}

Exit run_schema_list(const Asking& ask, const std::string& subject) {
    if (subject.empty())
        return run_select(
            ask,
            "SELECT subject, max(version) AS version, id, type, created_at FROM sys.schemas WHERE NOT deleted "
            "GROUP BY subject ORDER BY subject");
    const Client::Outcome known = ask.client.get("/registry/" + versions_path(subject) + "?deleted=true");
    if (!known.ok()) return report(ask.console, known.problem);
    return run_select(ask, "SELECT version, id, type, deleted, created_at FROM sys.schemas WHERE subject = " +
                               sql::quote_string(subject) + " ORDER BY version");
}

Exit run_schema_get(const Asking& ask, const SchemaWords& words) {
    const Client::Outcome answer =
        ask.client.get(concat("/registry/", versions_path(words.subject), "/", percent_encoded(words.version)));
    if (!answer.ok()) return report(ask.console, answer.problem);
    std::string text = string_of(member(parse_or_null(answer.answer.body), "schema"));
    // A terminal gets it indented.
    if (const Result<Json> json = parse_json(text); json && ask.console.out_is_terminal)
        text = to_text(json.value(), 2);
    return print_foreign_lines(ask.console, text);
}

Result<Exit> run_schema_register(const Asking& ask, const SchemaWords& words) {
    const std::string request = TRY(schema_request(words));
    Client::Outcome answer = ask.client.post("/registry/" + versions_path(words.subject), "application/json", request);
    if (answer.ok())
        answer = ask.client.post("/registry/subjects/" + percent_encoded(words.subject), "application/json", request);
    if (!answer.ok()) return report(ask.console, answer.problem);
    const Json found = TRY(parse_json(answer.answer.body));
    return print_lines(ask.console, concat(printable(words.subject), ": version ", integer_of(member(found, "version")),
                                           ", id ", integer_of(member(found, "id"))));
}

Result<Exit> run_schema_check(const Asking& ask, const SchemaWords& words) {
    const Client::Outcome answer =
        ask.client.post("/registry/compatibility/" + versions_path(words.subject) + "?verbose=true", "application/json",
                        TRY(schema_request(words)));
    if (!answer.ok()) return report(ask.console, answer.problem);
    const Json verdict = TRY(parse_json(answer.answer.body));
    const bool is_compatible = member(verdict, "is_compatible") == true;
    ask.console.write((is_compatible ? "compatible with " : "incompatible with ") + printable(words.subject) + '\n');
    for (const Json& message : member(verdict, "messages"))
        ask.console.write("  " + printable(string_of(message)) + '\n');
    ask.console.flush();
    if (is_compatible && ask.client.get("/registry/" + versions_path(words.subject)).answer.status == 404)
        ask.console.say("the subject has no versions yet, so only the schema itself was checked");
    return is_compatible ? Exit::ok : Exit::conflict;
}

}  // namespace

void declare_schema(Command& weir) {
    Command& schema = weir.add("schema", "list, register and check Avro, JSON and Protobuf schemas");
    schema.help = {
        "ls | get | register | check",
        "  weir schema register orders-value order.avsc\n"
        "  weir schema check orders-value order.avsc   in CI: exit code 6 if it is incompatible\n"
        "  weir schema get orders-value 1 > order.avsc\n",
        "A stream reads its values by the subject NAME-value, or by the one that its SCHEMA clause names.\n"};
    auto& words = schema.keep<SchemaWords>();

    Command& list = schema.add("ls", "list the subjects, or the versions of one");
    list.optional("SUBJECT", &words.subject, "such as orders-value");
    list.with_output().asks([&](const Asking& ask) { return run_schema_list(ask, words.subject); });

    Command& get = schema.add("get", "print a version of a subject");
    get.required("SUBJECT", &words.subject, "such as orders-value");
    get.optional("VERSION", &words.version, "a number; default: the latest");
    get.asks([&](const Asking& ask) { return run_schema_get(ask, words); });

    Command& enter = schema.add("register", "add a version to a subject", Effect::write);
    Command& check = schema.add("check", "test whether a schema could be registered");
    for (Command* part : {&enter, &check}) {
        part->required("SUBJECT", &words.subject, "such as orders-value");
        part->required("FILE", &words.file, "the schema; - reads it from stdin");
        part->option("--type", &words.type, "TYPE", "avro, json or protobuf; default: by the file's name");
        part->option("--reference", &words.references, "NAME=SUBJECT:N", "a schema that it refers to; can be repeated")
            .takes_one_word = true;
    }
    enter.asks([&](const Asking& ask) { return run_schema_register(ask, words); });
    check.asks([&](const Asking& ask) { return run_schema_check(ask, words); });
}

}  // namespace weir::cli
