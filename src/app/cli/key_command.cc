#include "cli/key_command.h"

#include "auth/api_key.h"
#include "auth/public_key.h"
#include "auth/scram.h"
#include "base/encodings.h"
#include "base/json_text.h"
#include "cli/command.h"
#include "cli/detail/json.h"
#include "cli/shell/sql_command.h"
#include "os/digest.h"
#include "server/root_key.h"
#include "server/setting_values.h"

#include <cstdio>
#include <utility>
#include <vector>

namespace weir::cli {
namespace {

struct NewKey {
    std::string name, role, token_file;
    std::optional<std::string> streams;
    std::vector<std::pair<std::string, std::string>> parameters;  // the other options of `add`
    bool is_strict = false, is_careful = false, reads_all_customers = false, is_per_customer = false;
};

Result<Client::Outcome> ask_for_first_key(Client& client, const NewKey& key) {
    if (key.role != "admin" || key.streams || key.is_strict || key.is_careful || key.is_per_customer ||
        !key.parameters.empty())
        return Error{Errc::invalid_argument,
                     "the first key needs --role admin, and can have no limits and no expiry; it then adds other keys"};
    const Result<std::string> token = server::read_key_file(key.token_file);
    if (!token) return make_error(Errc::invalid_argument, "--token-file: ", token.error().detail);
    return client.post("/v1/first-key", "application/json",
                       json_object({{"name", key.name}, {"token", token.value()}}));
}

Result<Client::Outcome> ask_for_key(Client& client, const NewKey& key) {
    std::string path = concat("/v1/keys/", key.name, "?role=", percent_encoded(key.role));
    if (key.is_strict) path += "&strict=true";
    if (key.is_careful) path += "&careful=true";
    if (key.reads_all_customers) path += "&all_customers=true";
    if (key.is_per_customer) path += "&per_customer=true";
    if (key.streams) path += "&streams=" + percent_encoded(*key.streams);
    for (const auto& [name, value] : key.parameters)
        path += '&' + name + '=' +
                (name == "bytes_per_second" ? std::to_string(TRY(server::parse_size(value))) : percent_encoded(value));
    return client.post(path, "text/plain", "");
}

Result<Exit> run_key_add(const Asking& ask, const NewKey& key) {
    TRY(auth::check_key_name(key.name));
    const Client::Outcome answer =
        TRY(key.token_file.empty() ? ask_for_key(ask.client, key) : ask_for_first_key(ask.client, key));
    if (!answer.ok()) return report(ask.console, answer.problem);
    const Json added = TRY(parse_json(answer.answer.body));
    if (ask.format != OutputFormat::table)
        return print_rows(ask.console, TRY(parse_object(answer.answer.body)), ask.format);
    print_text(ask.console, printable(string_of(member(added, "key"))) + '\n');
    ask.console.say("That is the key: keep it now, the server stores only its digest.");
    const std::string warning = string_of(member(added, "warning"));
    if (!warning.empty()) ask.console.say("warning: " + printable(warning));
    return Exit::ok;
}

Exit run_key_list(const Asking& ask) {
    const char* columns =
        ask.format == OutputFormat::table ? "name, role, streams, origin, state, expires_at, user_name, made_by" : "*";
    return run_select(ask, concat("SELECT ", columns, " FROM sys.keys ORDER BY name"));
}

Result<Exit> run_key_remove(const Asking& ask, const std::string& name) {
    const Client::Outcome answer = ask.client.remove("/v1/keys/" + percent_encoded(name));
    if (!answer.ok()) return report(ask.console, answer.problem);
    const Json removed = TRY(parse_json(answer.answer.body));
    const std::string warning = string_of(member(removed, "warning"));
    if (!warning.empty()) ask.console.say("removed, but " + printable(warning));
    std::vector<std::string> made;
    for (const Json& key : member(removed, "keys_made"))
        made.push_back(string_of(key));
    if (!made.empty())
        ask.console.say(printable(name),
                        " added these keys, which stay until you remove them: ", printable(join_with(made, ", ")));
    return Exit::ok;
}

Result<Exit> run_key_scram(const Call& call) {
    std::string secret(auth::key_bytes_max + 3, '\0');  // a line end, and one byte too many
    secret.resize(std::fread(secret.data(), 1, secret.size(), stdin));
    if (secret.ends_with('\n')) secret.pop_back();
    if (secret.ends_with('\r')) secret.pop_back();
    const Result<std::string> verifier = auth::make_scram_verifier(secret);
    os::wipe(secret);
    if (!verifier) return make_error(Errc::invalid_argument, "standard input: ", verifier.error().detail);
    return print_lines(call.console, verifier.value());
}

}  // namespace

Result<Exit> run_key_create(const Console& console, const std::string& name, const std::string& role,
                            OutputFormat format, const std::optional<std::string>& streams) {
    TRY(auth::check_key_name(name));
    if (role == auth::public_role)
        return Error{Errc::invalid_argument, "a public key is stored in the cluster: make it with `weir key add`"};
    if (!auth::parse_role(role))
        return make_error(Errc::invalid_argument, "--role takes sender, reader, writer or admin, not \"",
                          printable(role), "\"");
    const auto scope = streams ? sql::StreamScope::of(server::parse_list(*streams)) : sql::StreamScope();
    if (!scope) return make_error(Errc::invalid_argument, "--streams: ", scope.error().detail);
    const std::string key = os::random_secret();
    const std::string sha256 = os::hex_of(os::Sha256().of(key));
    const std::string scram = TRY(auth::make_scram_verifier(key));
    const sql::StreamScope& within = scope.value();
    if (format != OutputFormat::table) {
        RowSet row{.names = {"name", "role", "key", "sha256"}};
        row.rows = {{text_cell(name), text_cell(role), text_cell(key), text_cell(sha256)}};
        if (within.is_limited()) {
            row.names.emplace_back("streams");
            row.rows[0].push_back(text_cell(within.text(",")));
        }
        row.names.emplace_back("scram");
        row.rows[0].push_back(text_cell(scram));
        return print_rows(console, row, format);
    }
    const std::string limit = within.is_limited() ? ", streams = [\"" + within.text("\", \"") + "\"]" : "";
    print_text(console, concat(key, "\n{ name = \"", name, "\", role = \"", role, "\", sha256 = \"", sha256, '"', limit,
                               ", scram = \"", scram, "\" },\n"));
    console.say(
        "The first line is the key: keep it now, it is stored nowhere.\n"
        "The second line belongs in `keys` under [auth] in the configuration file. Then: weir config reload");
    return Exit::ok;
}

void declare_key(Command& weir) {
    Command& key = weir.add("key", "add, list and remove API keys");
    key.help = {"add NAME --role ROLE | ls | rm NAME | create NAME ... | scram",
                "  weir key add ops --role admin --token-file weir-data/weir.token\n"
                "  weir key add shop --role reader --streams 'shop_*' --expires 90d\n"
                "  weir key rm shop\n",
                "The first key is an admin's, and senders without a key stop when it exists. On a single node, `add`\n"
                "makes it with --token-file. For a cluster, `create` prints a key and a line for `keys` under [auth]\n"
                "in the configuration file. That admin can then `add` keys, for all nodes at once.\n"};
    auto& said = key.keep<NewKey>();
    Command& add = key.add("add", "store a new key in the cluster, and print it", Effect::write);
    key.add("ls", "list the keys").with_output().asks(run_key_list);
    Command& remove = key.add("rm", "remove a stored key, and end its connections", Effect::destroy);
    Command& create = key.add("create", "create a key and print its line for the configuration file");
    key.add("scram", "print the SCRAM verifier of the key on standard input").action = run_key_scram;
    for (Command* part : {&add, &remove, &create})
        part->required("NAME", &said.name, "who or what uses it; appears in logs");
    for (Command* part : {&add, &create}) {
        part->option("--role", &said.role, "ROLE",
                     part == &add ? "sender, reader, writer, admin, or public for a web page"
                                  : "sender, reader, writer or admin")
            .is_required = true;
        const auto limit = [&said](const std::string& list) { said.streams = list; };
        part->option("--streams", limit, "LIST", "limit the key to these streams: 'shop_*,orders'");
    }
    const auto pass = [&](const char* flag, const char* name, const char* argument, const char* text) {
        const auto keep = [&said, name](const std::string& value) { said.parameters.emplace_back(name, value); };
        add.option(flag, keep, argument, text);
    };
    pass("--groups", "groups", "LIST", "limit it to these consumer groups (default: as --streams)");
    pass("--events-per-second", "events_per_second", "N", "limit what it may send to each node");
    pass("--bytes-per-second", "bytes_per_second", "SIZE", "the same in bytes: 10MiB");
    pass("--origins", "origins", "LIST", "the sites that may use a public key: https://shop.example");
    pass("--per-address", "per_address", "N", "a public key's events per second from one address (default: 20)");
    pass("--expires", "expires", "WHEN", "a duration such as 90d, or a date (default: never)");
    add.flag("--strict", &said.is_strict, "begin its PostgreSQL sessions with weir.strict on");
    add.flag("--careful", &said.is_careful, "refuse its changes, definitions and tokens' queries if they have a doubt");
    add.flag("--per-customer", &said.is_per_customer, "read only for the customers that a request or a token names");
    add.flag("--all-customers", &said.reads_all_customers, "read the rows of all customers, without naming one");
    add.option("--token-file", &said.token_file, "FILE", "for the first key: weir.token in the data directory");
    add.with_output().asks([&said](const Asking& ask) { return run_key_add(ask, said); });
    remove.asks([&said](const Asking& ask) { return run_key_remove(ask, said.name); });
    create.with_output("table (default); json, ndjson, csv: name, role, key, sha256 and scram");
    create.action = [&said](const Call& call) -> Result<Exit> {
        return run_key_create(call.console, said.name, said.role, TRY(call.format()), said.streams);
    };
}

}  // namespace weir::cli
