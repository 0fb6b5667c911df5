#include "cli/key_command.h"

#include "auth/api_key.h"
#include "cli/command.h"
#include "os/clock.h"
#include "os/digest.h"
#include "server/root_key.h"
#include "server/setting_values.h"

#include <cstddef>

namespace weir::cli {
namespace {

// 256 random bits, as 64 hex digits.
std::string random_key() {
    os::Digest bytes{};
    for (std::size_t at = 0; at < bytes.size();) {
        std::uint64_t chance = os::random_u64();
        for (int i = 0; i < 8; ++i, chance >>= 8)
            bytes[at++] = static_cast<std::uint8_t>(chance);
    }
    return os::hex_of(bytes);
}

}  // namespace

Result<Exit> run_key_create(const Console& console, const std::string& name, const std::string& role,
                            OutputFormat format, const std::optional<std::string>& streams) {
    if (!server::is_name(name) || name == server::root_key_name)
        return Error{Errc::invalid_argument,
                     "a key's name has 1 to 64 letters, digits, '-', '_' and '.', and is not \"" +
                         std::string(server::root_key_name) + "\": " + printable(name)};
    if (!auth::parse_role(role))
        return Error{Errc::invalid_argument,
                     "--role takes sender, reader, writer or admin, not \"" + printable(role) + "\""};
    sql::StreamScope scope;
    if (streams) {
        auto limited = sql::StreamScope::of(server::parse_list(*streams));
        if (!limited) return Error{Errc::invalid_argument, "--streams: " + limited.error().detail};
        scope = std::move(limited).value();
    }
    const std::string key = random_key();
    const std::string sha256 = os::hex_of(os::Sha256().of(key));
    if (format != OutputFormat::table) {
        const auto text = [](const std::string& value) { return Cell{Cell::Kind::text, value}; };
        RowSet row;
        row.names = {"name", "role", "key", "sha256"};
        row.types = {"TEXT", "TEXT", "TEXT", "TEXT"};
        row.rows = {{text(name), text(role), text(key), text(sha256)}};
        if (scope.is_limited()) {
            row.names.emplace_back("streams");
            row.types.emplace_back("TEXT");
            row.rows[0].push_back(text(scope.text(",")));
        }
        console.write(format_rows(row, format));
        console.flush();
        return Exit::ok;
    }
    const std::string limit = scope.is_limited() ? ", streams = [\"" + scope.text("\", \"") + "\"]" : "";
    console.write(key + "\n{ name = \"" + name + "\", role = \"" + role + "\", sha256 = \"" + sha256 + '"' + limit +
                  " },\n");
    console.flush();
    console.say(
        "The first line is the key: keep it now, it is stored nowhere.\n"
        "The second line belongs in `keys` under [auth] in the configuration file. Then: weir config reload");
    return Exit::ok;
}

void declare_key(Command& weir) {
    Command& key = weir.add("key", "create API keys");
    key.help = {
        "create NAME --role ROLE",
        "  weir key create ops --role admin\n"
        "  weir key create shop --role writer -o json | jq -r .[0].key\n",
        "Prints the key, which is not stored anywhere, and a line for `keys` under [auth] in the configuration\n"
        "file. Add the line, then run `weir config reload` or restart the server.\n"};
    Command& create = key.add("create", "create a key and print its line for the configuration file");
    auto &name = key.keep<std::string>(), &role = key.keep<std::string>();
    auto& streams = key.keep<std::optional<std::string>>();
    create.required("NAME", &name, "who or what uses it; appears in logs");
    create.option("--role", &role, "ROLE", "sender, reader, writer or admin").is_required = true;
    const auto limit = [&](const std::string& said) { streams = said; };
    create.option("--streams", limit, "LIST", "limit the key to these streams: 'shop_*,orders'");
    create.with_output("table (default); json, ndjson, csv: name, role, key and sha256");
    create.action = [&](const Call& call) -> Result<Exit> {
        return run_key_create(call.console, name, role, TRY(call.format()), streams);
    };
}

}  // namespace weir::cli
