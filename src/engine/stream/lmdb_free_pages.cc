#include "stream/detail/lmdb_free_pages.h"

#include "base/wire.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <vector>

namespace weir::stream::detail {
namespace {

constexpr std::size_t page_head_bytes = 16;
constexpr std::uint64_t no_page = UINT64_MAX;
constexpr std::uint16_t branch_page = 1, leaf_page = 2;
constexpr std::uint16_t big_value = 1;  // it has pages of its own

class Pages {
  public:
    Pages(const std::string& path, std::size_t page_bytes) : file_(path, std::ios::binary), page_bytes_(page_bytes) {
        std::error_code failed;
        const std::uintmax_t bytes = std::filesystem::file_size(path, failed);
        count_ = failed ? 0 : bytes / page_bytes;
    }

    std::uint64_t count() const { return count_; }

    // `bytes` from the beginning of a page on; empty: they are not all there.
    std::string read(std::uint64_t page, std::size_t bytes) {
        if (page >= count_ || bytes > (count_ - page) * page_bytes_) return {};
        std::string out(bytes, '\0');
        file_.seekg(static_cast<std::streamoff>(page * page_bytes_));
        if (!file_.read(out.data(), static_cast<std::streamsize>(bytes))) return {};
        return out;
    }
    std::string read(std::uint64_t page) { return read(page, page_bytes_); }

    // The free database's first page, as the newer of the two metas says.
    std::uint64_t free_root() {
        std::uint64_t root = no_page, newest = 0;
        for (std::uint64_t meta = 0; meta < 2; ++meta) {
            const std::string page = read(meta);
            WireReader reader(page);
            reader.take(page_head_bytes + 24 +
                        40);  // magic, version, address and size of the map; the database's figures
            const std::uint64_t its_root = reader.u64();
            reader.take(48 + 8);  // the main database, the last page
            const std::uint64_t transaction = reader.u64();
            if (!reader.ok() || transaction < newest) continue;
            newest = transaction;
            root = its_root;
        }
        return root;
    }

  private:
    std::ifstream file_;
    std::size_t page_bytes_;
    std::uint64_t count_ = 0;
};

std::string_view from(std::string_view bytes, std::size_t offset) {
    return bytes.substr(std::min(offset, bytes.size()));
}

}  // namespace

std::optional<std::uint64_t> lmdb_free_pages_from(std::uint64_t first, const std::string& path,
                                                  std::size_t page_bytes) {
    Pages pages(path, page_bytes);
    std::uint64_t found = 0, looked_at = 0;
    std::vector<std::uint64_t> to_read;
    if (const std::uint64_t root = pages.free_root(); root != no_page) to_read.push_back(root);
    while (!to_read.empty()) {
        const std::string page = pages.read(to_read.back());
        to_read.pop_back();
        if (page.empty() || ++looked_at > pages.count()) return std::nullopt;  // more than there are: a circle
        WireReader head(page);
        head.take(10);
        const std::uint16_t kind = head.u16();
        const std::size_t places_end = head.u16();
        if ((kind & (branch_page | leaf_page)) == 0) return std::nullopt;
        for (std::size_t place = page_head_bytes; place + 2 <= places_end; place += 2) {
            WireReader node(from(page, WireReader(from(page, place)).u16()));
            const std::uint64_t low = node.u16(), middle = node.u16(), flags = node.u16(), key_bytes = node.u16();
            if ((kind & branch_page) != 0) {
                to_read.push_back(low | middle << 16 | flags << 32);
                continue;
            }
            const std::size_t value_bytes = low | middle << 16;
            node.take(key_bytes);
            std::string apart;
            std::string_view value;
            if ((flags & big_value) != 0) {
                apart = pages.read(node.u64(), page_head_bytes + value_bytes);
                value = from(apart, page_head_bytes);
            } else {
                value = node.take(value_bytes);
            }
            WireReader numbers(value);
            for (std::uint64_t left = numbers.u64(); left > 0 && numbers.ok(); --left)
                found += numbers.u64() >= first ? 1 : 0;
            if (!numbers.ok()) return std::nullopt;
        }
    }
    return found;
}

}  // namespace weir::stream::detail
