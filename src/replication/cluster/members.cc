#include "cluster/members.h"

#include "base/ascii.h"

#include <algorithm>

namespace weir::cluster {
namespace {

constexpr std::size_t host_bytes_max = 253;  // RFC 1035
constexpr std::size_t item_shown_bytes_max = 100;

std::string_view without_spaces(std::string_view text) {
    const std::size_t from = text.find_first_not_of(" \t\r\n");
    if (from == std::string_view::npos) return {};
    return text.substr(from, text.find_last_not_of(" \t\r\n") - from + 1);
}

std::string in_quotes(std::string_view item) {
    const bool is_cut = item.size() > item_shown_bytes_max;
    std::string text = "\"";
    for (const char c : item.substr(0, item_shown_bytes_max))
        text += c >= ' ' && c <= '~' ? c : '?';
    return text + (is_cut ? "...\"" : "\"");
}

Result<Member> parse_member(std::string_view item) {
    const auto wrong = [&item](const std::string& why) {
        return Error{Errc::invalid_argument, in_quotes(item) + ' ' + why};
    };
    const std::size_t at = item.find('@');
    if (at == std::string_view::npos) return wrong("has no name: write NAME@HOST:PORT, such as n1@10.0.0.1:7400");
    const std::string_view name = item.substr(0, at);
    if (!is_node_name(name)) return wrong("needs a name of 1 to 64 of the letters A-Z a-z 0-9 - _ . before the @");
    const std::string_view address = item.substr(at + 1);
    Result<os::HostPort> parsed = os::parse_host_port(address);
    if (!parsed) {
        if (std::ranges::count(address, ':') > 1 && address.front() != '[')
            return wrong("has an IPv6 address without brackets: write it as [fd00::1]:7400");
        if (address.find(':') == std::string_view::npos) return wrong("has no port: add one, such as :7400");
        return wrong("needs an address such as 10.0.0.1:7400, db1.example:7400 or [fd00::1]:7400 after the @");
    }
    if (parsed.value().host.size() > host_bytes_max)
        return wrong(concat("has a host name longer than ", host_bytes_max, " letters"));
    if (parsed.value().port == 0) return wrong("has port 0: the other nodes must know the port");
    if (parsed.value().host == "0.0.0.0" || parsed.value().host == "::")
        return wrong("has an address that stands for all of a machine's: name one that the other nodes can reach");
    return Member{std::string(name), std::move(parsed).value()};
}

}  // namespace

bool is_node_name(std::string_view name) {
    return !name.empty() && name.size() <= node_name_bytes_max && is_word_with(name, "-_.");
}

Result<Members> Members::parse(const std::vector<std::string>& items) {
    Members parsed;
    for (std::size_t i = 0; i < items.size(); ++i) {
        const std::string_view item = without_spaces(items[i]);
        const auto at = static_cast<std::int64_t>(i);
        Result<Member> member = parse_member(item);
        if (!member) return Error{Errc::invalid_argument, member.error().detail, 0, at};
        for (const Member& other : parsed.members_) {
            if (other.name != member.value().name && other.address != member.value().address) continue;
            const char* same =
                other.name == member.value().name ? " has the same name as " : " has the same address as ";
            return Error{Errc::invalid_argument, in_quotes(item) + same + in_quotes(other.text()), 0, at};
        }
        parsed.members_.push_back(std::move(member).value());
        if (parsed.size() > nodes_max)
            return make_error(Errc::invalid_argument, "lists more than ", nodes_max, " nodes");
    }
    if (parsed.size() == 0) return Error{Errc::invalid_argument, "lists no node"};
    std::ranges::sort(parsed.members_, {}, &Member::name);
    return parsed;
}

Result<Members> Members::parse(std::string_view list) {
    std::vector<std::string> items;
    while (!list.empty()) {
        const std::size_t end = std::min(list.find(','), list.size());
        if (const std::string_view item = without_spaces(list.substr(0, end)); !item.empty()) items.emplace_back(item);
        list.remove_prefix(std::min(end + 1, list.size()));
    }
    return parse(items);
}

const Member* Members::find(std::string_view name) const {
    const auto found = std::ranges::find(members_, name, &Member::name);
    return found == members_.end() ? nullptr : &*found;
}

std::string Members::text() const {
    std::string text;
    for (const Member& member : members_)
        text += (text.empty() ? "" : ",") + member.text();
    return text;
}

std::vector<std::string> differences(const Members& ours, const Members& theirs, std::string_view them) {
    std::vector<std::string> found;
    for (const Member& member : ours.all()) {
        const Member* other = theirs.find(member.name);
        if (other == nullptr) {
            found.push_back(concat(them, " does not list ", member.text()));
        } else if (other->address != member.address) {
            found.push_back(concat(them, " lists ", member.name, " at ", other->address.text(), ", and this node at ",
                                   member.address.text()));
        }
    }
    for (const Member& member : theirs.all()) {
        if (ours.find(member.name) == nullptr)
            found.push_back(concat(them, " lists ", member.text(), ", and this node does not"));
    }
    return found;
}

}  // namespace weir::cluster
