// Any bytes as a message to the PostgreSQL port, with the statements and the parameters in it.
#include "postgres/command.h"
#include "postgres/copy_reader.h"
#include "postgres/login.h"
#include "postgres/values.h"
#include "postgres/wire.h"
#include "require.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace weir::postgres;
    using weir::fuzz::require;
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    if (auto whole = message_size(bytes, true, message_bytes_max)) require(whole.value() <= size);
    std::string out;
    if (auto startup = parse_startup(bytes)) (void)read_login(startup.value(), out);
    for (const auto format : {CopyOptions::Format::text, CopyOptions::Format::csv, CopyOptions::Format::binary}) {
        // The rows of a COPY do not depend on where its data is cut.
        const std::vector<weir::pgsql::Column> columns{{"a"}, {"b", weir::pgsql::Type::interval}};
        CopyReader whole({.format = format}, columns), cut({.format = format}, columns);
        std::string of_whole, of_cut;
        const bool is_read = whole.read(bytes, of_whole) && whole.finish(of_whole);
        require(is_read == (cut.read(bytes.substr(0, size / 2), of_cut) && cut.read(bytes.substr(size / 2), of_cut) &&
                            cut.finish(of_cut)));
        require(!is_read || of_whole == of_cut);
    }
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
