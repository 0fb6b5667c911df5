// The list of nodes that every node of a cluster is started with: names and addresses.
//
//   n1@10.0.0.1:7400, n2@db2.example:7400, n3@[fd00::3]:7400
//
// Once the cluster exists, its log decides who is a member (roster.h), and this list only says where to find nodes.
#pragma once

#include "base/result.h"
#include "os/address.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cluster {

constexpr std::size_t node_name_bytes_max = 64;
constexpr std::size_t nodes_max = 16;

// 1 to 64 of the letters A-Z a-z 0-9 - _ .
bool is_node_name(std::string_view name);

struct Member {
    std::string name;
    os::HostPort address;
    std::string text() const { return name + '@' + address.text(); }
    bool operator==(const Member&) const = default;
};

// 1 to nodes_max nodes, sorted by name.
class Members {
  public:
    Members() = default;
    // One node an item. Errors: invalid_argument; the detail says what is wrong, and the position is the index of the
    // wrong item, or -1 if the list as a whole is wrong.
    static Result<Members> parse(const std::vector<std::string>& items);
    // The same from one text, separated by commas.
    static Result<Members> parse(std::string_view list);

    const std::vector<Member>& all() const { return members_; }
    std::size_t size() const { return members_.size(); }
    const Member* find(std::string_view name) const;  // null: not in the list
    bool can_found() const { return size() == 1 || size() == 3 || size() == 5; }
    std::string text() const;  // "n1@10.0.0.1:7400,n2@..."; parse() reads it
    bool operator==(const Members&) const = default;

  private:
    std::vector<Member> members_;
};

// Compares two lists as sets. Returns one sentence for each difference, such as "n2 does not list n3@10.0.0.3:7400".
// `them`: the name of the node that `theirs` comes from.
std::vector<std::string> differences(const Members& ours, const Members& theirs, std::string_view them);

}  // namespace weir::cluster
