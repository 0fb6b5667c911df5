// The types of a schema at all depths, in one form for Avro, Protobuf and JSON Schema. It describes the JSON that
// records become, and what identifies a field between versions (resolution.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace weir::schemas {

struct TypeGraph {
    enum class Kind : std::uint8_t { scalar, object, array, map, choice, unknown };
    struct Member {
        std::string name;
        std::size_t type = 0;                   // into `nodes`
        std::vector<std::string> aliases = {};  // in Avro
        std::uint32_t number = 0;               // in Protobuf
        std::string default_json = {};          // what a consumer reads if a record lacks it; empty: null, or nothing
        bool can_be_filled = false;             // `default_json` can stand in for it (Source::filled)
    };
    struct Node {
        Kind kind = Kind::scalar;
        std::string meaning = {};  // "number", "time-micros". Values of one meaning differ only in range and digits
        std::string column_type = "JSON";     // as SQL writes it
        std::string exact_type = {};          // DECIMAL(p, s) or TIMESTAMP(6), where `column_type` would round
        std::vector<std::string> names = {};  // of a record or an Avro enum: its own, then its aliases
        std::vector<Member> members = {};
        std::vector<std::size_t> parts = {};  // a choice's branches other than null, or the elements or values
        std::map<std::string, std::string> symbols = {};  // of an enum, by what identifies each: its number or name
        std::string default_symbol = {};                  // what a consumer reads for a symbol that it lacks

        const std::string& sql_type() const { return exact_type.empty() ? column_type : exact_type; }
    };
    std::vector<Node> nodes;
    std::size_t root = 0;

    std::vector<std::size_t> branches_of(std::size_t node) const {
        return nodes[node].kind == Kind::choice ? nodes[node].parts : std::vector{node};
    }
};

}  // namespace weir::schemas
