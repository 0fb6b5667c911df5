#include "server/test_node.h"

#include "log/entry.h"
#include "obs/log.h"
#include "record/time.h"
#include "server/node.h"
#include "statement/refresher.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <poll.h>
#include <set>
#include <vector>

namespace weir::server {
namespace {

constexpr std::int64_t test_patience_s = 120;
constexpr std::int64_t test_clock_ms_max = 253'402'300'799'999;

Error took_too_long(const char* what) {
    return make_error(Errc::timed_out, what, " took more than ", test_patience_s, " seconds");
}

Status poll_until(const char* what, const std::function<bool()>& is_done) {
    os::RealClock clock;
    for (const std::int64_t began_us = clock.monotonic_us(); !is_done(); ::poll(nullptr, 0, 2))
        if (clock.monotonic_us() - began_us > test_patience_s * 1'000'000) return took_too_long(what);
    return {};
}

// Each section gets an entry of its own, so it sees what the flows have derived from those before it.
Status apply_in_order(shard::Handle& shard, const std::vector<log::Section>& sections) {
    std::vector<std::future<Status>> outcomes;
    for (const log::Section& section : sections) {
        const auto promise = std::make_shared<std::promise<Status>>();
        outcomes.push_back(promise->get_future());
        const auto on_applied = [promise](LogIndex, const Status& status) { promise->set_value(status); };
        if (!shard.propose({log::encode_section(section), on_applied, true}))
            return Error{Errc::shutting_down, "the test's server has stopped"};
    }
    for (std::future<Status>& outcome : outcomes) {
        if (outcome.wait_for(std::chrono::seconds(test_patience_s)) != std::future_status::ready)
            return took_too_long("updating the flows");
        TRY(outcome.get());
    }
    if (!TRY(shard.catch_up(std::chrono::seconds(test_patience_s)))) return took_too_long("updating the flows");
    return {};
}

}  // namespace

TestNode::TestNode(os::TempFolder data) : folder_(std::move(data)) {}
TestNode::~TestNode() = default;

Result<std::unique_ptr<TestNode>> TestNode::start(const std::string& parent_dir, std::int64_t now_ms) {
    os::TempFolder data = TRY(os::TempFolder::make(parent_dir, "test"));
    auto test = std::unique_ptr<TestNode>(new TestNode(std::move(data)));
    test->clock_.now_ms = now_ms;
    const TextMap flags{{"--data", test->folder() + "/data"}, {"--http", "127.0.0.1:0"}};
    const ReadSettings read = [flags] { return load_settings(flags, {}); };
    const LoadedSettings loaded = TRY(read());
    const auto never = [] { return false; };
    const Starting starting{.pause = [](int ms) { return ::poll(nullptr, 0, ms) > 0; },
                            .waits_for =
                                [](const std::string& what) {
                                    obs::log(obs::Level::warning, "waiting", {{"message", what}});
                                }};
    test->node_ = TRY(Node::start(loaded, read, starting, never, &test->clock_));
    Node& node = *test->node_;
    const auto is_ready = [&node] { return node.ready() && node.own_catalog().snapshot()->format == format_newest; };
    TRY(poll_until("the start of the server", is_ready));
    return test;
}

std::string TestNode::url() const {
    return "http://" + node_->http_address();
}

ObjectId TestNode::id_of(const std::string& stream) const {
    const record::StreamPtr found = node_->own_catalog().snapshot()->stream(stream);
    return found != nullptr ? found->id : ObjectId();
}

Status TestNode::set_clock(std::int64_t time_ms) {
    if (time_ms < now_ms())
        return make_error(Errc::invalid_argument, "the clock is at ", record::format_rfc3339(now_ms()),
                          " and cannot go back. To begin earlier, make SET CLOCK the file's first statement");
    if (time_ms > test_clock_ms_max) return Error{Errc::invalid_argument, "the clock cannot pass the year 9999"};
    clock_.now_ms = time_ms;
    return {};
}

Status TestNode::close_windows() {
    std::vector<log::Section> flushes;
    for (const apply::ViewPtr& flow : node_->own_catalog().snapshot()->flows_in_order())
        flushes.emplace_back(log::Flush{flow->id, true});
    return apply_in_order(node_->own_catalog().home(), flushes);
}

Status TestNode::settle() {
    std::vector<apply::ViewPtr> flows;
    const auto are_built = [&] {
        flows = node_->own_catalog().snapshot()->flows_in_order();
        return std::ranges::none_of(flows, [](const apply::ViewPtr& flow) {
            return flow->state.is_building() || !flow->replacement.is_null();
        });
    };
    TRY(poll_until("a build", are_built));
    // Admission would make the ticks that are due, but it tells nobody when it has made the last one.
    std::vector<log::Section> ticks;
    std::set<ObjectId> ticked;
    for (const apply::ViewPtr& flow : flows) {
        std::vector<ObjectId> inputs = flow->sources;
        inputs.push_back(flow->stream);
        for (const ObjectId input : inputs)
            if (!input.is_null() && ticked.insert(input).second) ticks.emplace_back(log::Tick{input});
    }
    TRY(apply_in_order(node_->own_catalog().home(), ticks));
    for (const apply::ViewPtr& flow : flows) {
        if (flow->type != apply::FlowType::refreshed_view) continue;
        // After a failed run, the test goes on and sees the view's health.
        const std::int64_t deadline_us = clock_.monotonic_us() + test_patience_s * 1'000'000;
        Status ran = statement::refresh_now(node_->statements(), flow->id, deadline_us);
        if (!ran && ran.error().code != Errc::conflict) return ran;
    }
    return {};
}

}  // namespace weir::server
