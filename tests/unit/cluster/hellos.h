// Nodes for tests, as they introduce themselves.
#pragma once

#include "cluster/hello.h"

#include <string>
#include <string_view>

namespace weir::test {

inline std::string random_id(char digit) {
    return std::string(32, digit);
}

// An empty node of `members`, in no cluster; its directory's id is made of its name's last letter.
inline cluster::Hello hello_of(std::string_view name, const cluster::Members& members) {
    cluster::Hello hello;
    hello.node = name;
    hello.members = members;
    hello.directory_id = random_id(name.back());
    hello.start = static_cast<unsigned char>(name.back());
    hello.entry_version = 3;
    hello.expression_version = 1;
    hello.dedup_memory_bytes = 128 << 20;
    hello.format = hello.format_max = format_served_min;
    return hello;
}

}  // namespace weir::test
