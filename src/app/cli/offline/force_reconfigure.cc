// `weir node force-reconfigure`: the way back when a majority of a cluster is lost for good.
#include "cli/client/client.h"
#include "cli/offline/offline.h"
#include "cluster/roster.h"
#include "os/clock.h"
#include "os/real_disk.h"
#include "server/identity.h"
#include "shard/new_log.h"

#include <algorithm>

namespace weir::cli {
namespace {

// The node itself will vote, whatever it did before.
cluster::Roster roster_for_survivor(cluster::Roster roster, const std::string& name) {
    const auto self = std::ranges::find(roster.nodes, name, &consensus::RosterNode::name);
    if (self != roster.nodes.end()) self->role = cluster::Role::voter;
    return roster;
}

Result<Exit> force_reconfigure(const Console& console, const std::string& data_dir, bool is_confirmed) {
    const auto disk = os::make_real_disk();
    if (!TRY(disk->exists(data_dir + "/weir.identity")))
        return make_error(Errc::not_found, data_dir, " is not a data directory: name the node's with --data");
    const os::DirLock lock = TRY(os::DirLock::take(data_dir));
    server::Identity identity = TRY(server::load_identity(*disk, data_dir));
    if (identity.cluster_id.empty())
        return make_error(Errc::conflict, data_dir, " is not part of a cluster, so it accepts writes as it is");
    const shard::LogEnd end = TRY(shard::read_log_end(*disk, data_dir, identity.shard));
    std::string own, others;
    for (const auto* group : {&end.members.voters, &end.members.learners}) {
        for (const auto& member : *group) {
            if (member.address.ends_with(' ' + identity.directory_id))
                own = member.address;
            else
                others += (others.empty() ? "" : ", ") + cluster::member_name(member.address);
        }
    }
    if (end.members.voters.size() + end.members.learners.size() == 1)
        return print_text(console, "this node is the only member of its cluster already: start it\n");
    if (own.empty())
        return make_error(Errc::conflict, data_dir, " is no member of the cluster in its log: use another node");
    const std::string name = cluster::member_name(own);
    console.write(concat(printable(name), ": last term ", end.term.value, ", last index ", end.index.value, "\n"));
    if (!is_confirmed) {
        console.write(concat(
            "\nWith --yes, ", printable(name), " becomes the only voter and keeps its whole log. Events that only ",
            printable(others),
            " had are lost,\nand their data directories cannot be used any more. If several nodes are "
            "left, stop them all, and choose the\none with the highest term and, among those, the highest index.\n"));
        return console.fail(Exit::conflict, "nothing was changed",
                            "weir node force-reconfigure --data " + printable(data_dir) + " --yes");
    }
    TRY(server::allow_format(*disk, data_dir, format_served_min, identity));
    TRY(shard::force_only_voter(*disk, data_dir, own, roster_for_survivor(end.members.roster, name),
                                shard::log_number_of(os::random_u64()), identity.shard));
    console.write(concat(printable(name),
                         " is the only voter now. Start it as before, and it accepts writes. Then start ",
                         printable(others), " with empty data directories.\n"));
    return Exit::ok;
}

}  // namespace

Exit run_force_reconfigure(const Console& console, const std::string& data_dir, bool is_confirmed) {
    const Result<Exit> exit = force_reconfigure(console, data_dir, is_confirmed);
    console.flush();
    return exit ? exit.value() : report(console, problem_of(exit.error()));
}

}  // namespace weir::cli
