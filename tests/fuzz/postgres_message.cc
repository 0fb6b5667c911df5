// Any bytes as a message to the PostgreSQL port, with the statements and the parameters in it.
#include "postgres/command.h"
#include "postgres/login.h"
#include "postgres/values.h"
#include "postgres/wire.h"
#include "require.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace weir::postgres;
    using weir::fuzz::require;
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    if (auto whole = message_size(bytes, true, message_bytes_max)) require(whole.value() <= size);
    std::string out;
    if (auto startup = parse_startup(bytes)) (void)read_login(startup.value(), out);
    auto message = parse_message(bytes);
    if (!message) return 0;
    for (std::string_view rest = message.value().text; !is_blank(rest);) {
        const std::string_view one = rest.substr(0, statement_size(rest));
        require(!one.empty());
        auto command = parse_command(one);
        const std::int64_t position = command ? command.value().text_position : command.error().position;
        require(position <= static_cast<std::int64_t>(one.size()));
        if (command) (void)weir::pgsql::syntax_error(command.value().text, command.value().is_translated);
        rest.remove_prefix(one.size());
    }
    for (const auto& value : message.value().values)
        for (const weir::pgsql::TypeRow& row : weir::pgsql::all_types())
            for (const weir::pgsql::Type type : {row.type, weir::pgsql::array_of(row.type)})
                if (auto text = parameter_text(type, value.value_or(""), true))
                    require(text.value().find('\0') == std::string::npos);
    return 0;
}
