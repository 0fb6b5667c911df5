// A sender of copies whose apply thread is played by the test, and who downloads from it.
#pragma once

#include "os/clock.h"
#include "shard/copy_server.h"
#include "support/ok.h"
#include "support/sim_clock.h"
#include "support/sim_disk.h"

#include <map>
#include <string>
#include <utility>
#include <vector>

namespace weir::shard::test {

using weir::test::ok;
using Files = std::map<std::string, std::string>;  // by path

inline void write_files(os::Disk& disk, const std::string& dir, const Files& files) {
    for (const auto& [path, bytes] : files) {
        ok(disk.make_dirs(os::parent_of(dir + '/' + path)));
        ok(os::replace_file(disk, dir + '/' + path, bytes));
    }
}

inline Files read_files(os::Disk& disk, const std::string& dir) {
    Files files;
    for (const std::string& path : ok(apply::files_below(disk, dir)))
        files[path] = ok(os::read_file(disk, dir + '/' + path, SIZE_MAX));
    return files;
}

template <class T>
std::string error_of(const Result<T>& result) {
    return result ? "none" : std::string(errc_name(result.error().code));
}

struct CopySender {
    os::SimDisk disk{1, {}};
    os::SimClock clock;
    Files files = {{"view.db", std::string(2'000, 'v')},
                   {"state/data.mdb", "state"},
                   {"streams/0_2/p0/0.log", std::string(700, 'e')},
                   {"streams/0_2/p0/0.idx", ""}};
    apply::CopyPoint point{LogIndex(20), Term(3), 1'000};
    consensus::Membership members{{{1, "n1 a"}}, {{2, "n2 b"}}};
    std::vector<std::pair<std::uint64_t, apply::CopyOrder>> orders;
    std::size_t reads = 0;
    CopyServer server{
        {"s", ShardId(0), 42, 1'000},
        disk,
        clock,
        {[this] { return point.index; }, [this](LogIndex) { return members; },
         [this](std::uint64_t number, apply::CopyOrder&& order) { orders.emplace_back(number, std::move(order)); }}};

    void lay_out() {
        for (const auto& [number, order] : std::exchange(orders, {})) {
            write_files(disk, order.dir, files);
            server.laid_out(number, point);
        }
        while (server.step()) {
        }
    }
    Result<std::string> open(const std::string& name, LogIndex at_least = {}) {
        return server.answer({CopyRequest::Kind::open, name, at_least});
    }
    Result<std::string> answer(const CopyRequest& request) {
        lay_out();
        reads += request.kind == CopyRequest::Kind::read ? 1 : 0;
        return server.answer(ok(CopyRequest::decode(request.encode())));
    }
    // Into the data directory "d" of `to`.
    Result<CopyManifest> send(os::Disk& to, const AskSender& ask = nullptr) {
        const Download download{.dir = incoming_dir("d"),
                                .name = "copy",
                                .at_least = {},
                                .own_files = shard_dir("d", ShardId(0)),
                                .progress = [](std::uint64_t, std::uint64_t) { return true; },
                                .member = "n2 b"};
        return download_copy(
            to, download, ask ? ask : [this](const CopyRequest& request) { return answer(request); });
    }
    Files outgoing() { return read_files(disk, "s/shards/0.outgoing"); }
};

}  // namespace weir::shard::test
