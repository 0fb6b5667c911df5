// A line with any name of a ClickHouse type, and then any value. A value that fits has the width of its type.
#include "adapters/clickhouse/types.h"
#include "require.h"

#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

using namespace weir;
using namespace weir::fuzz;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view input(reinterpret_cast<const char*>(data), size);
    const std::size_t end = input.find('\n');
    const auto type = adapters::ClickHouseType::named(input.substr(0, end));
    const std::string_view text = input.substr(end + 1);
    if (type.is_collection()) {
        std::string out;
        (void)adapters::append_clickhouse_json(out, {&text, 1}, type);
        return 0;
    }
    std::int64_t number = 0;
    text.copy(reinterpret_cast<char*>(&number), sizeof(number));
    using adapters::Type;
    using store::Value;
    for (const auto& [from, value] :
         {std::pair(Type::text, Value::of(text)), std::pair(Type::integer, Value::of(number)),
          std::pair(Type::timestamp, Value::of(number)),
          std::pair(Type::real, Value::of(std::bit_cast<double>(number)))}) {
        std::string out;
        if (adapters::append_clickhouse_value(out, from, value, type))
            require(type.bytes == 0 || out.size() == type.bytes);
    }
    return 0;
}
