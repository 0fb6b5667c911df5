#include "sim/three_nodes.h"

#include "sim/checks.h"
#include "sql/statement.h"

#include <algorithm>
#include <utility>

namespace weir::sim {
namespace {

constexpr std::uint64_t patience_steps = 120'000;
constexpr std::uint64_t repeat_after_steps = 2'000;
constexpr std::uint64_t compare_every_entries = 32;

}  // namespace

ThreeNodes::ThreeNodes(std::uint64_t seed, std::uint64_t keep_bytes, std::size_t machines)
    : seed_(seed), prng_(seed), network_(mix64(seed), now_), machines_(machines) {
    for (std::size_t i = 0; i < machines_.size(); i++) {
        const auto ask = [this, i](std::size_t sender, const shard::CopyRequest& request) {
            return ask_for_copy(i, sender, request);
        };
        const auto copy_begins = [this, i](std::size_t sender) {
            on_copy ? on_copy(sender, i) : disturb_copy(sender, i);
        };
        const auto applied = [this, i] {
            if (Node* node = machine(i).node(); node != nullptr && (!own_check || comparable)) compare_tables(*node);
        };
        machines_[i] = std::make_unique<Machine>(
            i, seed, keep_bytes, network_,
            Machine::Outputs{ask, copy_begins, applied, [this, i] { return senders_for(i); }});
        machines_[i]->world.log = machines_[0]->world.log;
        machines_[i]->may_be_removed = machines > cluster::voters_min;
    }
}

void ThreeNodes::found(bool with_data) {
    Machine& founder = machine(seed_ % cluster::voters_min);
    founder.found(with_data);
    if (!with_data) return;
    down_until_.fill(UINT64_MAX);
    founder.start();
    run_until("a single node stores events", [this] { return client_.acked.size() > 20; });
    founder.kill();
    founder.join();
    down_until_.fill(0);
}

void ThreeNodes::keep_down(std::size_t number, std::uint64_t steps) {
    machine(number).kill();
    down_until_[number] = now_ + steps;
}

void ThreeNodes::run(std::uint64_t steps) {
    const std::uint64_t until = now_ + steps;
    run_until("time passes", [&] { return now_ >= until; });
}

bool ThreeNodes::run_until(const char* what, const std::function<bool()>& condition) {
    for (const std::uint64_t until = now_ + patience_steps; violation().empty() && !condition();) {
        if (now_ > until) fail(std::string("waited in vain until ") + what);
        step();
    }
    return violation().empty();
}

void ThreeNodes::step() {
    now_++;
    if (!is_whole_ && !to_wipe_ && !damaged_ && now_ % 64 == 0 && command_chance == 0) is_whole_ = has_three_voters();
    if (prng_.chance(fault_chance)) make_fault();
    if (command_chance > 0) is_whole_ = false;  // no disk is lost while the voters change
    if (command_chance > 0 && prng_.chance(command_chance)) give_command();
    const std::size_t number = prng_.below(machines_.size());
    Machine& one = machine(number);
    if (!one.is_up() && to_wipe_ == number) {
        one.wipe();
        to_wipe_.reset();
    }
    if (!one.is_up() && now_ >= down_until_[number] && prng_.chance(0.02)) {
        if (one.may_be_damaged) watch_damage(number);
        one.start();
    }
    if (damaged_ == number && one.node() != nullptr && one.node()->applier->applied() > damaged_at_) damaged_.reset();
    const std::uint64_t choice = prng_.next();
    const Stall& stall = stalls_[number];
    const bool is_stalled =
        now_ < stall.until && !one.is_ending() && (!stall.part || stall.part == Node::part_of(choice));
    if (!is_stalled)
        one.step(choice);
    else if (stall.part || seed_ % 2 == 0)  // the clock of a suspended virtual machine stands still
        one.world.clock.advance_ms(2);
    if (Node* node = one.node()) {
        watch_leader(number);
        use(*node);
    }
}

Result<std::string> ThreeNodes::ask_for_copy(std::size_t receiver, std::size_t sender,
                                             const shard::CopyRequest& request) {
    for (int i = 0; i < 8; i++)
        step();
    Error silent{Errc::timed_out, "the sender does not answer"};
    Node* node = machine(sender).node();
    if (node == nullptr || machine(receiver).is_ending() || network_.loses(receiver, sender)) return silent;
    // As a server does, which checks the files of a copy.
    if (machine(sender).heals_segments && request.kind == shard::CopyRequest::Kind::open && !machine(sender).scrub())
        return silent;
    auto answer = node->copies->answer(shard::CopyRequest::decode(request.encode()).value());
    if (machine(sender).is_ending() || network_.loses(sender, receiver)) return silent;
    return answer;
}

std::vector<shard::AskSender> ThreeNodes::senders_for(std::size_t receiver) {
    std::vector<shard::AskSender> all;
    for (std::size_t sender = 0; sender < machines_.size(); sender++) {
        if (sender == receiver) continue;
        all.emplace_back([this, receiver, sender](const shard::CopyRequest& request) -> Result<std::string> {
            // In some histories the sender goes on with its rewrites between two questions.
            if (seed_ % 4 == 0 && request.kind == shard::CopyRequest::Kind::find_segment)
                for (int i = 0; i < 12 && machine(sender).node() != nullptr; i++)
                    machine(sender).node()->step(prng_.next());
            Node* node = machine(sender).node();
            if (node == nullptr || network_.loses(receiver, sender) || network_.loses(sender, receiver))
                return Error{Errc::timed_out, "the sender does not answer"};
            return node->copies->answer(shard::CopyRequest::decode(request.encode()).value());
        });
    }
    return all;
}

std::optional<std::size_t> ThreeNodes::leader() const {
    std::optional<std::size_t> best;
    for (std::size_t i = 0; i < machines_.size(); i++) {
        const Node* node = machines_[i]->node();
        if (node == nullptr || !node->raft->leads()) continue;
        if (!best || node->raft->term() > machines_[*best]->node()->raft->term()) best = i;
    }
    return best;
}

bool ThreeNodes::has_three_voters() const {
    const auto at = leader();
    if (!at) return false;
    const replica::RaftLoop& raft = *machines_[*at]->node()->raft;
    const auto voters = raft.members_at(raft.committed()).voters;
    return std::all_of(machines_.begin(), machines_.begin() + cluster::voters_min, [&](const auto& one) {
        return std::ranges::count(voters, one->address(), &consensus::Membership::Member::address) == 1;
    });
}

// Each has the role that the roster gives it.
bool ThreeNodes::has_all_members() const {
    const auto at = leader();
    if (!at) return false;
    const cluster::ClusterView view = machines_[*at]->view();
    const auto has_role = [&view](const cluster::SeenNode& one) {
        return one.role == cluster::Role::voter ? view.is_working(one)
                                                : one.role == cluster::Role::replica && view.is_replica(one);
    };
    const replica::RaftLoop& raft = *machines_[*at]->node()->raft;
    return view.nodes.size() == machines_.size() && std::ranges::all_of(view.nodes, has_role) &&
           raft.members_at(raft.committed()) == view.members;
}

// ---- the client -----------------------------------------------------------------------------------------------------

// It knows no better than to ask any node that believes that it leads.
void ThreeNodes::use(Node& node) {
    if (!node.raft->leads()) return;
    if (prng_.chance(0.01)) read(node);
    if (!node.ready() || !node.definitions) return;
    if (prng_.chance(0.02)) define(node);
    if (on_leader && !client_rests_) on_leader(node);
    if (client_rests_ || node.stream() == nullptr || !prng_.chance(0.015)) return;
    const std::vector<std::string> request = client_.next_request(prng_);
    client_.send(node, request);
    if (!prng_.chance(0.3)) return;
    // An impatient client: the first request is in an entry by now, or about to be.
    node.step(static_cast<std::uint64_t>(Node::Part::admission));
    client_.send(node, request);
}

void ThreeNodes::define(Node& node) {
    const apply::Definitions& present = *node.definitions;
    for (const auto& loose : present.loose) {
        std::uint64_t& repeat_at = repeat_at_[{loose.id, loose.dropping}];
        if (acts_as_catalog && now_ < repeat_at) continue;
        repeat_at = now_ + repeat_after_steps;
        if (loose.dropping) {
            node.control(log::CatalogDrop{loose.id});
        } else if (loose.kind == log::ObjectKind::stream) {
            node.control(log::DefineStream{loose.id, 1, loose.name, loose.statement});
        } else if (acts_as_catalog && loose.name != "v") {
            const ObjectId root = present.root_stream(sql::stored_view(loose.statement).value().stream)->id;
            const auto free_name = [&node, id = loose.id](LogIndex, const Status& defined) {
                if (!defined) node.control(log::CatalogDrop{id});
            };
            node.to_admission.push_back(replica::message::Control{
                log::encode_section(log::DefineView{loose.id, root, loose.name, loose.statement}), free_name});
        } else {
            last_view_ = {loose.id, node.stream()->id, loose.name, loose.statement};
            node.control(*last_view_);
        }
    }
    if (!present.loose.empty()) return;
    if (node.stream() == nullptr)
        return node.control(log::CatalogPut{log::ObjectKind::stream, "s", stream_sql(false)}, true);
    if (client_rests_) return;
    const apply::ViewPtr view = present.view("v");
    if (view == nullptr && prng_.chance(0.1))
        node.control(log::CatalogPut{log::ObjectKind::view, "v", view_sql(seed_)}, true);
    if (view == nullptr || !prng_.chance(0.02)) return;
    const auto note = [this, id = view->id](LogIndex index, const Status& dropped) {
        if (dropped) dropped_views_.emplace(id, index);
    };
    node.to_admission.push_back(replica::message::Control{log::encode_section(log::DropView{view->id}), note});
    if (last_view_) node.control(*last_view_);  // from a node that has not seen the CREATE finish
}

void ThreeNodes::read(Node& node) {
    const auto done = [this, before = node.world.log->end()](const Result<LogIndex>& index) {
        if (!index) return;
        tally_["confirmed reads"]++;
        if (index.value() < before) fail("a confirmed read misses what was committed before it was asked");
    };
    node.to_raft.push_back(replica::message::Confirm{done, node.world.clock.mono_us + 1'000'000});
}

// ---- what must hold -------------------------------------------------------------------------------------------------

void ThreeNodes::watch_leader(std::size_t number) {
    const replica::RaftLoop& raft = *machine(number).node()->raft;
    if (!raft.leads() || !machine(number).world.seat) return;
    const std::string& address = machine(number).world.seat->address;
    if (leaders_.try_emplace(raft.term(), address).first->second != address)
        fail("term " + std::to_string(raft.term().value) + " has two leaders");
    if (handing_over_.value == 0 || raft.term() < handing_over_) return;
    tally_[raft.term() == handing_over_ ? "failed hand-overs" : "hand-overs"]++;
    handing_over_ = {};
}

void ThreeNodes::compare_tables(Node& node) {
    const LogIndex index = node.applier->applied();
    if (!node.applier->recovered() || index.value % compare_every_entries != 0) return;
    auto tables = node.applier->digest();
    if (!tables) return node.world.on_error("tables", tables.error());
    if (comparable) tables = comparable(std::move(tables).value());
    const auto [first, is_new] = tables_.try_emplace(index, tables.value());
    if (!is_new) tally_["tables compared"]++;
    if (first->second != tables.value()) node.world.fail("the tables differ at index " + std::to_string(index.value));
    const apply::ViewPtr view = node.definitions->view("v");
    const auto dropped = view == nullptr ? dropped_views_.end() : dropped_views_.find(view->id);
    if (dropped != dropped_views_.end() && dropped->second <= index) node.world.fail("a dropped view is back");
}

bool ThreeNodes::is_at_rest() const {
    const LogIndex end = machines_[0]->world.log->end();
    const auto rests = [end](const auto& one) {
        const Node* node = one->node();
        return node != nullptr && node->definitions && node->stream() != nullptr && node->applier->applied() == end &&
               node->admission->idle();
    };
    if (!std::ranges::all_of(machines_, rests) || !has_all_members()) return false;
    const apply::Definitions& present = *machines_[*leader()]->node()->definitions;
    return present.loose.empty() && (present.view("v") == nullptr || present.view("v")->state.is_live());
}

// New events, and all that have no answer yet.
bool ThreeNodes::answer_all(const char* what, const std::function<bool()>& also) {
    while (client_.unanswered.empty())
        (void)client_.next_request(prng_);
    std::uint64_t again_at = 0;
    return run_until(what, [&] {
        const auto at = leader();
        Node* node = at ? machine(*at).node() : nullptr;
        if (node != nullptr && node->ready() && node->stream() && now_ >= again_at && !client_.unanswered.empty()) {
            again_at = now_ + 500;
            const auto count = std::min(std::ssize(client_.unanswered), std::ptrdiff_t{limits::answer_list_max});
            client_.send(*node, {client_.unanswered.begin(), client_.unanswered.begin() + count});
        }
        return client_.unanswered.empty() && also();
    });
}

void ThreeNodes::finish() {
    end_faults();
    client_rests_ = true;
    if (is_whole_ && prng_.chance(0.5)) {
        tally_["ends with two nodes"]++;
        keep_down(prng_.below(machines_.size()), 10 * patience_steps);
        if (!answer_all("two of three voters have answered every event", [] { return true; })) return;
        down_until_ = {};
    }
    if (!answer_all("three voters agree and have answered every event", [this] { return !to_wipe_ && is_at_rest(); }))
        return;
    if (std::string wrong = own_check ? own_check() : check(); !wrong.empty()) fail(std::move(wrong));
}

std::string ThreeNodes::check() {
    Model model;
    if (auto wrong = read_entries(machine(0).world, false, model); !wrong.empty()) return wrong;
    if (auto wrong = check_client(client_, model); !wrong.empty()) return wrong;
    std::string first;
    for (const auto& one : machines_) {
        Node& node = *one->node();
        const auto tables = node.applier->digest();
        if (!tables) return tables.error().detail;
        if (first.empty()) first = tables.value();
        if (tables.value() != first) return "the tables of " + one->address() + " differ at the end";
        std::uint64_t retained = 0;
        if (auto wrong = check_files(node, first, model, retained); !wrong.empty())
            return one->address() + ": " + wrong;
        const apply::ViewPtr view = node.definitions->view("v");
        if (view != nullptr && dropped_views_.contains(view->id)) return "a dropped view is back";
        tally_["live views"] += view != nullptr ? 1 : 0;
    }
    return check_replica(*machine(0).node(), seed_, first);
}

std::string ThreeNodes::violation() const {
    for (const auto& one : machines_)
        if (!one->world.violation.empty()) return one->address() + ": " + one->world.violation;
    return {};
}

Tally ThreeNodes::tally() const {
    Tally all = tally_;
    for (const auto& one : machines_) {
        all["crashes"] += one->counts().crashes;
        all["copies"] += one->counts().copies;
        all["failed copies"] += one->counts().failed_copies;
        all["copies for nodes that were behind"] += one->counts().copies_when_behind;
        all["replaced nodes"] += one->counts().replaced;
        all["restored segments"] += one->counts().restored;
        all["rewritten segments taken from others"] += one->counts().taken_rewritten;
        all["copies for damage"] += one->counts().copies_for_damage;
    }
    all["terms"] = leaders_.size();
    all["acknowledged"] = client_.acked.size();
    all["duplicates"] = client_.duplicates;
    all["dropped views"] = dropped_views_.size();
    all["steps"] = now_;
    return all;
}

}  // namespace weir::sim
