#include "postgres/spool.h"

#include "base/wire.h"
#include "statement/packed_values.h"

#include <array>
#include <utility>

namespace weir::postgres {
namespace {

constexpr std::size_t block_bytes = 64 << 10, result_memory_bytes = 1 << 20;
constexpr std::uint64_t disk_reserve_bytes = 512 << 20;  // a result must not take the space that the log needs

Problem spool_failure(const Error& error) {
    return {error.code == Errc::disk_full ? "53100" : "58030", "cannot keep the result on disk: " + error.detail};
}

}  // namespace

Spool::Spool(SpoolSpace& space, Budget& memory, std::size_t width)
    : space_(space),
      width_(width),
      in_memory_(space.memory),
      in_file_(space.file_bytes),
      descriptor_(space.files),
      buffered_(memory) {}

Checked<> Spool::add(const std::vector<store::Value>& row) {
    if (width_ == 0) buffer_ += '\0';
    for (std::size_t i = 0; i < width_; ++i)
        statement::pack_value(buffer_, row.at(i));
    return buffer_.size() < block_bytes ? Checked<>() : end_block();
}

Checked<> Spool::end_block() {
    if (buffer_.empty()) return {};
    const std::uint64_t held = in_memory_.size() + buffer_.size();
    if (held <= result_memory_bytes && in_memory_.resize(held))
        blocks_.push_back({buffer_});
    else
        TRY(write_to_file());
    std::string().swap(buffer_);
    return {};
}

Checked<> Spool::write_to_file() {
    const std::uint64_t offset = in_file_.size();
    if (!descriptor_.resize(1))
        return Problem{"53400", concat("results that clients have not read yet are in ", space_.files.max,
                                       " files, which is the limit; close open cursors")};
    if (!in_file_.resize(offset + buffer_.size()))
        return Problem{"53400",
                       "results that clients have not read yet exceed postgres.spool_bytes; select fewer rows, close "
                       "open cursors, or raise the setting"};
    if (const auto free = space_.disk.free_bytes(space_.folder); free && free.value() < disk_reserve_bytes)
        return spool_failure({Errc::disk_full, "less than 512 MiB are free; select fewer rows"});
    if (file_ == nullptr) {
        const std::string path = concat(space_.folder, "/spool-", ++space_.last_name, ".tmp");
        auto opened = space_.disk.open(path, os::OpenMode::create);
        if (!opened) return spool_failure(opened.error());
        if (const Status removed = space_.disk.remove(path); !removed) return spool_failure(removed.error());
        file_ = std::move(opened).value();
    }
    const std::array pieces{std::string_view(buffer_)};
    if (const Status written = file_->write_at(offset, pieces); !written) return spool_failure(written.error());
    blocks_.push_back({{}, offset, buffer_.size()});
    return {};
}

Checked<bool> Spool::next(std::vector<store::Value>& row) {
    if (unread_.empty()) {
        if (next_block_ == blocks_.size()) return false;
        const Block& block = blocks_[next_block_];
        if (!buffered_.resize(block.size))
            return Problem{"53200", "open results take too much memory; close some cursors, or try again later"};
        std::string(block.size, '\0').swap(buffer_);
        if (block.size > 0) {
            const auto read = file_->read_at(block.offset, buffer_);
            if (!read) return spool_failure(read.error());
            if (read.value() != block.size) return spool_failure({Errc::io, "its file is too short"});
        }
        unread_ = block.size > 0 ? buffer_ : block.bytes;
        ++next_block_;
    }
    WireReader in(unread_);
    if (width_ == 0) in.u8();
    row.resize(width_);
    for (store::Value& value : row)
        value = statement::unpack_value(in);
    unread_.remove_prefix(unread_.size() - in.left());
    return true;
}

}  // namespace weir::postgres
