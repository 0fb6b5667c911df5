#include "cluster/shard_set.h"

#include "hellos.h"
#include "os/clock.h"
#include "os/real_disk.h"

#include <catch2/catch_test_macros.hpp>

#include <array>
#include <future>
#include <thread>
#include <utility>

namespace weir::cluster {
namespace {

// Two connected nodes, whose links have room for one answer.
class TwoShardSets {
  public:
    TwoShardSets() {
        std::array listeners{Listener::open("127.0.0.1:0").value(), Listener::open("127.0.0.1:0").value()};
        const Members members =
            Members::parse("n1@" + listeners[0].address() + ",n2@" + listeners[1].address()).value();
        for (std::size_t i = 0; i < peers_.size(); ++i) {
            LinksOptions options;
            options.hello = test::hello_of(members.all()[i].name, members);
            options.answer_bytes_max = 1;
            options.silence_ms = 60'000;
            Peers::Events events;
            events.called = [this, i](IncomingCall call) { sets_[i]->on_call(std::move(call)); };
            events.changed = [] {};
            peers_[i] = Peers::open(options, std::move(listeners[i]), events, clock_).value();
            sets_[i] = std::make_unique<ShardSet>(ShardSetOptions(), *peers_[i], *disk_, false);
            peers_[i]->start();
        }
        while (peers_[0]->links().silent_ms("n2") < 0)
            std::this_thread::yield();
    }
    ~TwoShardSets() {
        for (std::size_t i = 0; i < peers_.size(); ++i) {
            sets_[i]->close();
            peers_[i]->close();
        }
    }

    // n2 answers two calls in one go, on the thread that would send the first answer. Returns the second.
    Result<std::string> answer_behind_another(ShardCall kind, const std::string& answer) {
        const auto first = std::make_shared<Shards::Done>();
        sets_[1]->handle(kind, [first, answer](const std::string&, const std::string&, const Shards::Done& reply) {
            const Shards::Done earlier = std::exchange(*first, reply);
            if (!earlier) return;
            earlier(answer);
            reply(answer);
        });
        const auto second = std::make_shared<std::promise<Result<std::string>>>();
        const std::chrono::minutes patience(1);
        sets_[0]->call("n2", kind, {}, patience, [](const Result<std::string>&) {});
        sets_[0]->call("n2", kind, {}, patience, [second](const Result<std::string>& got) { second->set_value(got); });
        return second->get_future().get();
    }

  private:
    os::RealClock clock_;
    const std::unique_ptr<os::Disk> disk_ = os::make_real_disk();
    std::array<std::unique_ptr<Peers>, 2> peers_;
    std::array<std::unique_ptr<ShardSet>, 2> sets_;
};

}  // namespace

TEST_CASE("a large receipt for events arrives although the link's queue is full") {
    TwoShardSets two;
    const std::string large(100'000, 'x');
    const Result<std::string> receipt = two.answer_behind_another(ShardCall::events, large);
    REQUIRE(receipt);
    CHECK(receipt.value().size() == large.size());
    const Result<std::string> rows = two.answer_behind_another(ShardCall::rows, large);
    REQUIRE(!rows);
    CHECK(rows.error().code == Errc::overloaded);
}

}  // namespace weir::cluster
