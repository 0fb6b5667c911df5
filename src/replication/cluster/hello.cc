#include "cluster/hello.h"

#include "base/message.h"
#include "os/digest.h"

namespace weir::cluster {
namespace {

std::string mebibytes(std::uint64_t bytes) {
    return concat(bytes >> 20, " MiB");
}

std::string versions_differ(const char* of_what, std::uint32_t own, const std::string& them, std::uint32_t theirs) {
    return concat(them, " has ", of_what, " version ", theirs, " and this node has version ", own,
                  ": run the same release of Weirhouse on all nodes");
}

std::string architecture_name(Architecture architecture) {
    if (architecture == Architecture::x86_64) return "x86-64";
    return architecture == Architecture::arm64 ? "arm64" : "another architecture";
}

// Up to the membership. `members`: as text.
void hello_fields(auto& wire, auto& hello, auto& members) {
    wire(hello.node, members, hello.cluster_id, hello.directory_id, hello.start, hello.entry_version);
    wire(hello.expression_version, hello.architecture, hello.dedup_memory_bytes, hello.is_empty);
}

std::string too_old(const Hello& node, Format in_force) {
    return concat("the cluster uses data ", format_text(in_force), ", and ", node.node, " reads only up to ",
                  format_text(node.format_max), ": upgrade Weirhouse on ", node.node);
}

}  // namespace

bool is_random_id(std::string_view id) {
    return id.size() == 32 && id.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

std::string new_random_id() {
    return os::random_secret().substr(0, 32);
}

std::optional<os::HostPort> Hello::address() const {
    const Member* self = members.find(node);
    return advertise || self == nullptr ? advertise : self->address;
}

std::string Hello::encode() const {
    std::string out;
    MessageWriter wire(out);
    const std::string list = members.text();
    hello_fields(wire, *this, list);
    wire.list(membership, [&](const KnownMember& entry) { wire(entry.raft_id, entry.name, entry.directory_id); });
    wire(format, format_max, advertise ? advertise->text() : "", shard, home_id);
    return out;
}

Result<Hello> Hello::decode(std::string_view bytes) {
    const auto wrong = [](const char* what) { return make_error(Errc::corrupt, "a hello with a bad ", what); };
    if (bytes.size() > hello_bytes_max) return wrong("length");
    MessageReader wire(bytes);
    Hello hello;
    std::string members, advertised;
    hello_fields(wire, hello, members);
    const std::uint32_t count = wire.u32();
    if (!wire.ok() || count > membership_max) return wrong("length");
    for (std::uint32_t i = 0; i < count; ++i) {
        KnownMember& entry = hello.membership.emplace_back();
        wire(entry.raft_id, entry.name, entry.directory_id);
        if (!is_node_name(entry.name) || !is_random_id(entry.directory_id)) return wrong("membership");
    }
    // Version 0.1 ends here, and conflict() should say what to do about it.
    if (wire.goes_on()) wire(hello.format, hello.format_max, advertised, hello.shard, hello.home_id);
    if (!advertised.empty()) {
        const Result<Members> self = Members::parse("node@" + advertised);
        if (!self) return wrong("address");
        hello.advertise = self.value().all().front().address;
    }
    if (!wire.ok()) return wrong("length");
    if (!hello.home_id.empty() && !is_random_id(hello.home_id)) return wrong("home id");
    if (!is_node_name(hello.node)) return wrong("name");
    if (!hello.cluster_id.empty() && !is_random_id(hello.cluster_id)) return wrong("cluster id");
    if (!is_random_id(hello.directory_id)) return wrong("directory id");
    Result<Members> list = Members::parse(members);
    if (!list) return wrong("list of nodes");
    hello.members = std::move(list).value();
    return hello;
}

std::string conflict(const Hello& own, const Hello& theirs) {
    const std::string& them = theirs.node;
    if (them == own.node) return "another node is also named " + them + ": give each node its own --node-id";
    if (theirs.directory_id == own.directory_id)
        return concat(them, " uses a copy of this node's data directory, and a copy must not vote: stop ", them,
                      ", move its data directory away and start it with an empty one");
    const auto common_id = [is_home = own.shard != theirs.shard](const Hello& hello) {
        return is_home && !hello.home_id.empty() ? hello.home_id : hello.cluster_id;
    };
    if (!own.cluster_id.empty() && !theirs.cluster_id.empty() && common_id(own) != common_id(theirs))
        return concat(
            them, " belongs to another cluster (", common_id(theirs).substr(0, 8), ", this node to ",
            common_id(own).substr(0, 8),
            "): check the addresses; to move a node to this cluster, stop it, move its data directory away and "
            "start it with an empty one");
    if (theirs.architecture != own.architecture)
        return concat(them, " runs on ", architecture_name(theirs.architecture), " and this node on ",
                      architecture_name(own.architecture),
                      ", so their floating-point results could differ: run all nodes on the same architecture");
    if (theirs.format_max < format_served_min)
        return concat(them, " runs a version before ", version_served_min,
                      ", which cannot work with this one: stop all nodes, and upgrade them at once");
    if (theirs.format_max < own.format) return too_old(theirs, own.format);
    if (own.format_max < theirs.format) return too_old(own, theirs.format);
    if (theirs.entry_version != own.entry_version)
        return versions_differ("log format", own.entry_version, them, theirs.entry_version);
    if (theirs.expression_version != own.expression_version)
        return versions_differ("SQL expression", own.expression_version, them, theirs.expression_version);
    if (theirs.dedup_memory_bytes != own.dedup_memory_bytes)
        return concat("limits.dedup_memory is ", mebibytes(theirs.dedup_memory_bytes), " on ", them, " and ",
                      mebibytes(own.dedup_memory_bytes), " here: set the same value on all nodes");
    return {};
}

}  // namespace weir::cluster
