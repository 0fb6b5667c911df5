// The names of a schema's fields at all depths, which tell where a JSON path leads after fields were renamed.
#pragma once

#include "record/schema.h"
#include "schemas/schema.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace weir::schemas {

struct MemberNames {
    struct Member {
        std::string name;
        std::size_t type = 0;                   // into `types`
        std::vector<std::string> aliases = {};  // in Avro
        std::uint32_t number = 0;               // in Protobuf
    };
    // An array counts as the type of its elements.
    struct Shape {
        std::vector<Member> members = {};
        std::vector<std::size_t> parts = {};  // a union's branches, an array's elements or a map's values
        bool is_map = false;
    };
    std::vector<Shape> types;  // empty: the schema cannot rename fields
    std::size_t root = 0;
};

MemberNames avro_member_names(const Source& source);
MemberNames protobuf_member_names(const Source& source);

// Returns the path in `after` of the value that has the path `steps` in `before`.
std::vector<record::PathStep> renamed_path(const MemberNames& before, const MemberNames& after,
                                           std::vector<record::PathStep> steps);

}  // namespace weir::schemas
