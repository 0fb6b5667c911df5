#include "support/sim_state_store.h"

#include "base/crc32c.h"
#include "base/wire.h"
#include "support/memory_store.h"

#include <utility>
#include <vector>

namespace weir::test {
namespace {

constexpr std::size_t file_bytes_max = 256u << 20;

// The memory store, and all of it in a file after each commit.
class SimStateStore final : public stream::StateStore {
  public:
    SimStateStore(os::Disk& disk, std::string path) : disk_(disk), path_(std::move(path)) {}

    Status load() {
        if (!TRY(disk_.exists(path_))) return {};
        const std::string file = TRY(os::read_file(disk_, path_, file_bytes_max));
        const Error bad{Errc::corrupt, path_ + " is not a whole state"};
        if (file.size() < 4) return bad;
        const std::string_view bytes = std::string_view(file).substr(0, file.size() - 4);
        if (WireReader(std::string_view(file).substr(bytes.size())).u32() != crc32c(0, bytes)) return bad;
        std::vector<stream::StateChange> items;
        WireReader in(bytes);
        while (!in.at_end()) {
            std::string key(in.bytes());
            items.push_back({std::move(key), std::string(in.bytes())});
            if (!in.ok()) return bad;
        }
        return items_->commit(items);
    }

    Result<std::optional<std::string>> get(std::string_view key) override { return items_->get(key); }
    Status scan(std::string_view prefix,
                const std::function<bool(std::string_view key, std::string_view value)>& on_item) override {
        return items_->scan(prefix, on_item);
    }
    Result<std::unique_ptr<stream::StateStore>> make_scratch() override { return items_->make_scratch(); }
    Status commit_after(const stream::StateSource& before, const std::vector<stream::StateChange>& changes) override {
        TRY(items_->commit_after(before, changes));
        std::string bytes;
        WireWriter out(bytes);
        TRY(items_->scan("", [&](std::string_view key, std::string_view value) {
            out.bytes(key);
            out.bytes(value);
            return true;
        }));
        out.u32(crc32c(0, bytes));
        return os::replace_file(disk_, path_, bytes);
    }

  private:
    os::Disk& disk_;
    const std::string path_;
    std::unique_ptr<stream::StateStore> items_ = stream::make_memory_store();
};

}  // namespace

Result<std::unique_ptr<stream::StateStore>> open_sim_state_store(os::Disk& disk, std::string path) {
    auto store = std::make_unique<SimStateStore>(disk, std::move(path));
    TRY(store->load());
    return std::unique_ptr<stream::StateStore>(std::move(store));
}

}  // namespace weir::test
