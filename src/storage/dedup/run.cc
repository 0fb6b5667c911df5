// Run files: writing, merging, opening, looking up; the format stands in run.h.
#include "dedup/run.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/wire.h"
#include "dedup/detail/huge_array.h"
#include "os/thread.h"

#include <algorithm>
#include <atomic>
#include <bit>
#include <cerrno>
#include <cstring>
#include <map>
#include <numeric>
#include <utility>

namespace weir::dedup {
namespace {

// Filter words and fences are read from the file straight into integers.
static_assert(std::endian::native == std::endian::little);

constexpr std::uint64_t page_entries_max = 170;
constexpr std::uint64_t filter_bits_an_id = 20;
constexpr std::uint64_t magic = 0x314e555252494557;  // "WEIRRUN1"
constexpr std::uint32_t version = 1;
constexpr std::size_t block_bytes = 128 * limits::kib;  // read and written at a time; others run after each
// Simulated with four runs a bucket: an id is written 8 times in a bucket of 600 equal runs, 9.5 times in one of 1000
// and 16 times in one of 5000, within 10 % of the best possible; a ratio of 1 writes 12, 17 and 70 times.
constexpr std::uint64_t tier_ratio = 3;
constexpr std::uint64_t kept_open_ids_min = 64 * limits::kib;
constexpr std::uint64_t merge_block_pages = 128;  // 510 KiB of entries, a run

struct PageEntry {
    le64 hi, lo, place;
    bool is(const record::Fingerprint& id) const { return hi == id.hi && (lo == id.lo || id.lo == 0); }
    bool is_before(const record::Fingerprint& id) const { return hi < id.hi || (hi == id.hi && lo < id.lo); }
};
struct Page {
    le32 crc;
    le32 count;
    le64 spare;
    PageEntry entries[page_entries_max];

    std::uint32_t computed_crc(std::uint64_t number) const {
        return crc32c(static_cast<std::uint32_t>(number), bytes_of(*this).substr(4));
    }
    // The entries that are not below `id`.
    std::span<const PageEntry> from(const record::Fingerprint& id) const {
        const PageEntry* const end = entries + count;
        return {std::partition_point(entries, end, [&](const PageEntry& entry) { return entry.is_before(id); }), end};
    }
};
static_assert(sizeof(Page) == 4096 && alignof(Page) == 1);

struct Footer {
    le64 magic_number;
    le32 format_version;
    le32 page_bytes;
    le64 count;
    le64 pages;
    le64 lines;
    le32 fences_crc;
    le32 filter_crc;
    char spare[76] = {};
    le32 crc;

    std::uint32_t computed_crc() const { return crc32c(0, bytes_of(*this).substr(0, 124)); }
};
static_assert(sizeof(Footer) == 128);

// Where the parts of a run of `count` ids stand.
struct Layout {
    std::uint64_t pages, lines, fences_at, filter_at, footer_at;

    explicit Layout(std::uint64_t count)
        : pages((count + page_entries_max - 1) / page_entries_max),
          lines(count * filter_bits_an_id / 512 + 1),
          fences_at(pages * sizeof(Page)),
          filter_at(fences_at + pages * 8),
          footer_at(filter_at + lines * 64) {}
};
// No file is large enough to hold more, and no product above overflows.
constexpr std::uint64_t count_max = std::uint64_t{1} << 48;

bool before(const RunEntry& a, const RunEntry& b) {
    return a.id < b.id;
}

Error damaged(const std::string& path, const std::string& what) {
    return Error{Errc::corrupt, path + ": " + what};
}
Error damaged_page(const std::string& path, std::uint64_t page, const std::string& what) {
    return damaged(path,
                   "page " + std::to_string(page) + " at byte " + std::to_string(page * sizeof(Page)) + ": " + what);
}

// ---- writing --------------------------------------------------------------------------------------------------------

// One part of the file, written in order through a buffer.
class Section {
  public:
    Section(os::File& file, std::uint64_t at, std::size_t buffer_bytes)
        : file_(file), at_(at), buffer_bytes_(buffer_bytes) {
        buffer_.reserve(buffer_bytes);
    }
    Status add(std::string_view bytes) {
        if (buffer_.size() + bytes.size() > buffer_bytes_) TRY(flush());
        buffer_.append(bytes);
        return {};
    }
    Status flush() {
        if (buffer_.empty()) return {};
        std::string_view piece = buffer_;
        TRY(file_.write_at(at_, std::span(&piece, 1)));
        crc_ = crc32c(crc_, piece);
        at_ += piece.size();
        behind_ += piece.size();
        os::let_others_run();
        if (behind_ >= os::write_behind_bytes) {
            file_.write_behind(at_ - behind_, behind_);
            behind_ = 0;
        }
        buffer_.clear();
        return {};
    }
    std::uint32_t crc() const { return crc_; }  // of what was flushed
    std::uint64_t at() const { return at_; }    // where the next flush writes

  private:
    os::File& file_;
    std::uint64_t at_, behind_ = 0;
    const std::size_t buffer_bytes_;
    std::string buffer_;
    std::uint32_t crc_ = 0;
};

// Takes `count` entries in order.
class RunWriter {
  public:
    RunWriter(os::File& file, std::uint64_t count)
        : file_(file),
          count_(count),
          layout_(count),
          pages_(file, 0, block_bytes),
          fences_(file, layout_.fences_at, 64 * limits::kib),
          filter_(file, layout_.filter_at, block_bytes) {}

    Status add(const RunEntry& entry) {
        DCHECK(in_page_ == 0 || !(entry.id < last_));
        if (in_page_ == 0) {
            le64 fence = entry.id.hi;
            TRY(fences_.add(bytes_of(fence)));
        }
        PageEntry& slot = page_.entries[in_page_++];
        slot.hi = entry.id.hi;
        slot.lo = entry.id.lo;
        slot.place = entry.place.packed;
        last_ = entry.id;
        added_++;
        const std::uint64_t line =
            static_cast<std::uint64_t>((static_cast<__uint128_t>(entry.id.hi) * layout_.lines) >> 64);
        if (line != line_) TRY(next_line(line));
        std::uint64_t bits = entry.id.lo >> 1;
        for (std::uint64_t& word : words_) {
            word |= std::uint64_t{1} << (bits & 63);
            bits >>= 6;
        }
        if (in_page_ == page_entries_max) TRY(seal());
        return {};
    }

    // Writes what is left and the footer, and syncs.
    Status finish() {
        CHECK(added_ == count_);
        TRY(seal());
        TRY(next_line(layout_.lines));
        TRY(pages_.flush());
        TRY(fences_.flush());
        TRY(filter_.flush());
        CHECK(pages_.at() == layout_.fences_at && fences_.at() == layout_.filter_at &&
              filter_.at() == layout_.footer_at);
        Footer footer;
        footer.magic_number = magic;
        footer.format_version = version;
        footer.page_bytes = sizeof(Page);
        footer.count = count_;
        footer.pages = layout_.pages;
        footer.lines = layout_.lines;
        footer.fences_crc = fences_.crc();
        footer.filter_crc = filter_.crc();
        footer.crc = footer.computed_crc();
        std::string_view piece = bytes_of(footer);
        TRY(file_.write_at(layout_.footer_at, std::span(&piece, 1)));
        return file_.sync();
    }

  private:
    Status seal() {
        if (in_page_ == 0) return {};
        page_.count = static_cast<std::uint32_t>(in_page_);
        page_.crc = page_.computed_crc(page_number_++);
        TRY(pages_.add(bytes_of(page_)));
        page_ = Page{};
        in_page_ = 0;
        return {};
    }
    // The lines up to `line` are complete: ids come in order, and the line grows with hi.
    Status next_line(std::uint64_t line) {
        CHECK(line_ < line);
        for (; line_ < line; line_++) {
            TRY(filter_.add({reinterpret_cast<const char*>(words_), sizeof words_}));
            std::ranges::fill(words_, 0);
        }
        return {};
    }

    os::File& file_;
    const std::uint64_t count_;
    const Layout layout_;
    Section pages_, fences_, filter_;
    Page page_;
    std::size_t in_page_ = 0;
    std::uint64_t page_number_ = 0, added_ = 0;
    record::Fingerprint last_;
    std::uint64_t line_ = 0;
    std::uint64_t words_[8] = {};
};

Result<std::unique_ptr<os::File>> open_empty(os::Disk& disk, const std::string& path) {
    auto file = TRY(disk.open(path, os::OpenMode::create));
    if (TRY(file->size()) > 0) TRY(file->truncate(0));
    return file;
}

// Fingerprints are uniform: one pass deals them to groups of about 64 by their top bits, which are then sorted in
// cache.
detail::HugeArray<RunEntry> sorted(std::vector<RunEntry>&& entries) {
    const int bits = std::clamp(static_cast<int>(std::bit_width(entries.size() / 64)), 1, 18);
    std::vector<std::size_t> ends((std::size_t{1} << bits) + 1);
    os::Pauses pauses(4096);
    auto group = [&](const RunEntry& entry) {
        pauses.step();
        return static_cast<std::size_t>(entry.id.hi >> (64 - bits));
    };
    for (const RunEntry& entry : entries)
        ends[group(entry) + 1]++;
    std::partial_sum(ends.begin(), ends.end(), ends.begin());
    detail::HugeArray<RunEntry> out(entries.size());
    // After the deal ends[g] is where group g ends; before it, where it begins.
    for (const RunEntry& entry : entries)
        out[ends[group(entry)]++] = entry;
    entries = {};
    os::Pauses sort_pauses(64);
    RunEntry* begin = out.data();
    for (std::size_t g = 0; g + 1 < ends.size(); g++) {
        sort_pauses.step();
        RunEntry* const end = out.data() + ends[g];
        std::sort(begin, end, before);
        begin = end;
    }
    return out;
}

// ---- an open run ----------------------------------------------------------------------------------------------------

void copy_first_words(std::span<const std::uint64_t> lines, std::size_t line_words, std::uint64_t* to,
                      std::size_t width) {
    for (std::size_t at = 0; at < lines.size(); at += line_words)
        to = std::copy_n(&lines[at], width, to);
}

class FileRun final : public Run {
  public:
    FileRun(os::Disk& disk, std::string path, const RunState& state)
        : disk_(disk), path_(std::move(path)), state_(state) {}

    Status load(std::size_t width);

    const RunState& state() const override { return state_; }
    const std::string& path() const override { return path_; }
    bool is_damaged() const override { return is_damaged_.load(std::memory_order_relaxed); }
    std::weak_ptr<const void> use() const override { return use_; }
    std::size_t filter_width() const override { return width_.load(std::memory_order_acquire); }
    std::size_t memory_bytes() const override {
        return fences_bytes(state_.count) + filter_bytes(state_.count, filter_width());
    }
    FilterView filter() const override { return view_; }
    void narrow_filter(std::size_t width) const override {
        if (width >= view_.width) return;
        detail::HugeArray<std::uint64_t> kept(static_cast<std::size_t>(view_.lines) * width);
        if (width > 0) copy_first_words({view_.words, filter_.size()}, view_.width, kept.data(), width);
        filter_ = std::move(kept);
        view_ = {filter_.data(), view_.lines, width};
        width_.store(width, std::memory_order_release);
    }
    void prefetch(const record::Fingerprint& id) const override {
        if (view_) view_.prefetch(id);
    }
    bool may_hold(const record::Fingerprint& id) const override { return !view_ || view_.may_hold(id); }
    Result<std::optional<Place>> find(const record::Fingerprint& id) const override { return noted(look_for(id)); }
    Status find_all(std::span<const record::Fingerprint> ids, std::vector<Place>& out) const override {
        return noted(look_for_all(ids, out));
    }
    std::uint64_t page_count() const override { return fences_.size(); }
    Status read_pages(std::uint64_t page, std::uint64_t count, std::vector<RunEntry>& out) const override {
        return noted(read_block(page, count, out));
    }

  private:
    template <class Read>
    Read noted(Read read) const {
        if (!read && is_damage(read.error())) is_damaged_.store(true, std::memory_order_relaxed);
        return read;
    }
    Result<std::optional<Place>> look_for(const record::Fingerprint& id) const;
    Status look_for_all(std::span<const record::Fingerprint> ids, std::vector<Place>& out) const;
    Status read_block(std::uint64_t page, std::uint64_t count, std::vector<RunEntry>& out) const;
    Result<std::shared_ptr<os::File>> file() const {
        if (file_) return file_;
        return std::shared_ptr<os::File>(TRY(disk_.open(path_, os::OpenMode::read)));
    }
    // Reads exactly bytes.size(); the footer said that they are there.
    Status read_exactly(os::File& file, std::uint64_t at, std::span<char> bytes) const {
        if (bytes.empty()) return {};
        std::size_t got = TRY(file.read_at(at, bytes));
        if (got != bytes.size()) return damaged(path_, "ends at byte " + std::to_string(at + got));
        return {};
    }
    Status check_page(const Page& page, std::uint64_t number) const;
    Result<std::size_t> first_page(os::File& file, const record::Fingerprint& id) const;
    Status read_page(os::File& file, std::size_t number, Page& page) const;

    os::Disk& disk_;
    const std::string path_;
    const RunState state_;
    const std::shared_ptr<const void> use_ = std::make_shared<char>();
    std::shared_ptr<os::File> file_;  // null: opened for each read
    std::vector<std::uint64_t> fences_;
    // Belong to the thread that looks up; the flag is for others who ask.
    mutable detail::HugeArray<std::uint64_t> filter_;
    mutable FilterView view_;
    mutable std::atomic<std::size_t> width_ = 0;
    mutable std::atomic<bool> is_damaged_ = false;
};

class LostRun final : public Run {
  public:
    LostRun(std::string path, const RunState& state, Error why)
        : path_(std::move(path)), state_(state), why_(std::move(why)) {}
    const RunState& state() const override { return state_; }
    const std::string& path() const override { return path_; }
    bool is_damaged() const override { return true; }
    std::weak_ptr<const void> use() const override { return {}; }
    std::size_t filter_width() const override { return 0; }
    std::size_t memory_bytes() const override { return 0; }
    FilterView filter() const override { return {}; }
    void narrow_filter(std::size_t) const override {}
    void prefetch(const record::Fingerprint&) const override {}
    bool may_hold(const record::Fingerprint&) const override { return true; }
    Result<std::optional<Place>> find(const record::Fingerprint&) const override { return why_; }
    Status find_all(std::span<const record::Fingerprint>, std::vector<Place>&) const override { return why_; }
    std::uint64_t page_count() const override { return 0; }
    Status read_pages(std::uint64_t, std::uint64_t, std::vector<RunEntry>&) const override { return why_; }

  private:
    const std::string path_;
    const RunState state_;
    const Error why_;
};

class RebucketedRun final : public Run {
  public:
    RebucketedRun(std::shared_ptr<const Run> run, std::int64_t bucket) : run_(std::move(run)), state_(run_->state()) {
        state_.bucket = bucket;
    }
    const RunState& state() const override { return state_; }
    const std::string& path() const override { return run_->path(); }
    bool is_damaged() const override { return run_->is_damaged(); }
    std::weak_ptr<const void> use() const override { return run_->use(); }
    std::size_t filter_width() const override { return run_->filter_width(); }
    std::size_t memory_bytes() const override { return run_->memory_bytes(); }
    FilterView filter() const override { return run_->filter(); }
    void narrow_filter(std::size_t width) const override { run_->narrow_filter(width); }
    void prefetch(const record::Fingerprint& id) const override { run_->prefetch(id); }
    bool may_hold(const record::Fingerprint& id) const override { return run_->may_hold(id); }
    Result<std::optional<Place>> find(const record::Fingerprint& id) const override { return run_->find(id); }
    Status find_all(std::span<const record::Fingerprint> ids, std::vector<Place>& out) const override {
        return run_->find_all(ids, out);
    }
    std::uint64_t page_count() const override { return run_->page_count(); }
    Status read_pages(std::uint64_t page, std::uint64_t count, std::vector<RunEntry>& out) const override {
        return run_->read_pages(page, count, out);
    }

  private:
    const std::shared_ptr<const Run> run_;
    RunState state_;
};

Status FileRun::load(std::size_t width) {
    const std::shared_ptr<os::File> file = TRY(this->file());
    if (state_.count >= kept_open_ids_min) file_ = file;
    const std::uint64_t bytes = TRY(file->size());
    if (bytes < sizeof(Footer)) return damaged(path_, "is too short for a run: " + std::to_string(bytes) + " bytes");
    Footer footer;
    TRY(read_exactly(*file, bytes - sizeof footer, std::span(reinterpret_cast<char*>(&footer), sizeof footer)));
    if (footer.crc != footer.computed_crc()) return damaged(path_, "its footer's checksum is wrong");
    if (footer.magic_number != magic) return damaged(path_, "is not a dedup run");
    if (footer.format_version != version || footer.page_bytes != sizeof(Page))
        return damaged(path_, "has format version " + std::to_string(footer.format_version) +
                                  ", but this program reads version " + std::to_string(version));
    if (footer.count != state_.count)
        return damaged(path_, "holds " + std::to_string(footer.count) + " ids, the checkpoint lists " +
                                  std::to_string(state_.count));
    if (state_.count > count_max) return damaged(path_, "has an impossible number of ids");
    const Layout layout(state_.count);
    if (footer.pages != layout.pages || footer.lines != layout.lines || bytes != layout.footer_at + sizeof footer)
        return damaged(path_, "its size does not match its number of ids");

    // The file is as long as the counts say, so that the memory taken here is bounded by what is on disk.
    fences_.resize(static_cast<std::size_t>(layout.pages));
    std::span<char> fences(reinterpret_cast<char*>(fences_.data()), fences_.size() * 8);
    TRY(read_exactly(*file, layout.fences_at, fences));
    if (crc32c(0, {fences.data(), fences.size()}) != footer.fences_crc || !std::ranges::is_sorted(fences_))
        return damaged(path_, "the checksum of its page index is wrong");
    if (width == 0) return {};
    constexpr std::size_t block_lines = block_bytes / 8 / filter_line_words;
    const auto lines = static_cast<std::size_t>(layout.lines);
    detail::HugeArray<std::uint64_t> words(lines * width);
    std::vector<std::uint64_t> block;
    std::uint32_t crc = 0;
    for (std::size_t line = 0; line < lines; line += block_lines) {
        block.resize(std::min(block_lines, lines - line) * filter_line_words);
        const std::span<char> read(reinterpret_cast<char*>(block.data()), block.size() * 8);
        TRY(read_exactly(*file, layout.filter_at + line * filter_line_words * 8, read));
        crc = crc32c(crc, {read.data(), read.size()});
        copy_first_words(block, filter_line_words, &words[line * width], width);
        os::let_others_run();
    }
    if (crc != footer.filter_crc) return damaged(path_, "its filter's checksum is wrong");
    filter_ = std::move(words);
    view_ = {filter_.data(), layout.lines, width};
    width_ = width;
    return {};
}

Status FileRun::check_page(const Page& page, std::uint64_t number) const {
    if (page.crc != page.computed_crc(number)) return damaged_page(path_, number, "its checksum is wrong");
    const std::uint64_t expected =
        number + 1 < fences_.size() ? page_entries_max : state_.count - number * page_entries_max;
    if (page.count != expected || page.entries[0].hi != fences_[static_cast<std::size_t>(number)])
        return damaged_page(path_, number, "it does not match the page index");
    return {};
}

// The last page that begins before `id`, else the first one. An undeclared stream may have millions of events with one
// id: they fill pages that begin with the same hi, and the fences do not tell these apart. Their lo are hashes, so the
// page is about where `id` stands among all numbers.
Result<std::size_t> FileRun::first_page(os::File& file, const record::Fingerprint& id) const {
    constexpr int guesses_max = 8;  // then halves
    const auto [first, last] = std::equal_range(fences_.begin(), fences_.end(), id.hi);
    auto from = static_cast<std::size_t>(first - fences_.begin());
    auto to = static_cast<std::size_t>(last - fences_.begin());
    std::uint64_t least = 0, most = UINT64_MAX;
    for (int guesses = 0; to - from > 1 && id.lo != 0; ++guesses) {
        const double share = static_cast<double>(id.lo - least) / (static_cast<double>(most - least) + 1);
        const double at = guesses < guesses_max ? share : 0.5;
        const std::size_t number =
            std::min(to - 1, from + static_cast<std::size_t>(at * static_cast<double>(to - from)));
        Page page;
        TRY(read_page(file, number, page));
        if (page.entries[0].is_before(id)) {
            from = number + 1;
            least = page.entries[0].lo;
        } else {
            to = number;
            most = page.entries[0].lo;
        }
    }
    return from > 0 ? from - 1 : 0;
}

Status FileRun::read_page(os::File& file, std::size_t number, Page& page) const {
    TRY(read_exactly(file, number * sizeof page, std::span(reinterpret_cast<char*>(&page), sizeof page)));
    return check_page(page, number);
}

Result<std::optional<Place>> FileRun::look_for(const record::Fingerprint& id) const {
    const std::shared_ptr<os::File> file = TRY(this->file());
    for (std::size_t number = TRY(first_page(*file, id)); number < fences_.size() && fences_[number] <= id.hi;
         number++) {
        Page page;
        TRY(read_page(*file, number, page));
        const std::span<const PageEntry> at = page.from(id);
        if (at.empty()) continue;
        if (at[0].is(id)) return std::optional<Place>(Place{at[0].place});
        break;
    }
    return std::optional<Place>();
}

Status FileRun::look_for_all(std::span<const record::Fingerprint> ids, std::vector<Place>& out) const {
    const std::shared_ptr<os::File> file = TRY(this->file());
    Page page;
    std::size_t present = SIZE_MAX;  // the number of `page`
    for (const record::Fingerprint& id : ids) {
        for (std::size_t number = TRY(first_page(*file, id)); number < fences_.size() && fences_[number] <= id.hi;
             number++) {
            if (number != present) TRY(read_page(*file, number, page));
            present = number;
            std::span<const PageEntry> at = page.from(id);
            for (; !at.empty() && at[0].is(id); at = at.subspan(1))
                out.push_back(Place{at[0].place});
            if (!at.empty()) break;
        }
    }
    return {};
}

Status FileRun::read_block(std::uint64_t page, std::uint64_t count, std::vector<RunEntry>& out) const {
    CHECK(page <= fences_.size() && count <= fences_.size() - page);
    std::vector<Page> block(static_cast<std::size_t>(count));
    const std::shared_ptr<os::File> file = TRY(this->file());
    TRY(read_exactly(*file, page * sizeof(Page),
                     std::span(reinterpret_cast<char*>(block.data()), block.size() * sizeof(Page))));
    for (std::size_t i = 0; i < block.size(); i++) {
        TRY(check_page(block[i], page + i));
        for (std::size_t k = 0; k < block[i].count; k++) {
            const PageEntry& entry = block[i].entries[k];
            RunEntry next{{entry.hi, entry.lo}, {entry.place}};
            if (!out.empty() && next.id < out.back().id)
                return damaged_page(path_, page + i, "its ids are not in order");
            out.push_back(next);
        }
    }
    return {};
}

// The entries of a run one after the other, a block in memory.
class RunCursor {
  public:
    explicit RunCursor(const Run& run) : run_(run) {}
    Status start() { return fill(); }
    const RunEntry* get() const { return at_ < block_.size() ? &block_[at_] : nullptr; }
    Status step() { return ++at_ == block_.size() ? fill() : Status(); }

  private:
    Status fill() {
        block_.clear();
        at_ = 0;
        const std::uint64_t count = std::min(merge_block_pages, run_.page_count() - page_);
        if (count == 0) return {};
        TRY(run_.read_pages(page_, count, block_));
        if (page_ > 0 && block_.front().id < last_) return damaged_page(run_.path(), page_, "its ids are not in order");
        last_ = block_.back().id;
        page_ += count;
        return {};
    }
    const Run& run_;
    std::uint64_t page_ = 0;
    std::vector<RunEntry> block_;
    std::size_t at_ = 0;
    record::Fingerprint last_;
};

std::vector<std::size_t> newest_first(const std::vector<RunState>& runs) {
    std::vector<std::size_t> order(runs.size());
    std::iota(order.begin(), order.end(), 0);
    std::ranges::sort(order, [&](std::size_t a, std::size_t b) {
        return std::pair(runs[a].bucket, runs[a].number) > std::pair(runs[b].bucket, runs[b].number);
    });
    return order;
}

// What plan_merges() does within one bucket.
std::vector<RunState> plan_bucket(std::vector<RunState> runs, bool newest) {
    if (runs.size() < 2) return {};
    if (!newest) return runs;
    if (runs.size() <= runs_per_bucket_max) return {};
    std::ranges::sort(runs, [](const RunState& a, const RunState& b) {
        return std::pair(a.count, a.number) < std::pair(b.count, b.number);
    });
    // The smallest ones, as many as must go; then every next one that is not much larger than all before it together.
    std::size_t take = runs.size() - runs_per_bucket_max + 1;
    std::uint64_t sum = 0;
    for (std::size_t i = 0; i < take; i++)
        sum += runs[i].count;
    for (; take < runs.size() && runs[take].count / tier_ratio <= sum; take++)
        sum += runs[take].count;
    runs.resize(take);
    return runs;
}

Result<std::shared_ptr<const Run>> open_at(os::Disk& disk, const std::string& path, const RunState& state,
                                           std::size_t width) {
    auto run = std::make_shared<FileRun>(disk, path, state);
    TRY(run->load(width));
    return std::shared_ptr<const Run>(std::move(run));
}

Result<std::shared_ptr<const Run>> open_or_lose_at(os::Disk& disk, const std::string& path, const RunState& state,
                                                   std::size_t width) {
    auto run = open_at(disk, path, state, width);
    if (run || !is_damage(run.error())) return run;
    if (run.error().code == Errc::not_found)
        return lost_run(path, state, damaged(path, "is missing, but the checkpoint lists it"));
    return lost_run(path, state, std::move(run).error());
}

}  // namespace

Result<std::shared_ptr<const Run>> Run::open(os::Disk& disk, const std::string& path, const RunState& state,
                                             bool with_filter) {
    return open_at(disk, path, state, with_filter ? filter_line_words : 0);
}

std::shared_ptr<const Run> lost_run(std::string path, const RunState& state, Error why) {
    return std::make_shared<LostRun>(std::move(path), state, std::move(why));
}

Result<std::shared_ptr<const Run>> open_or_lose(os::Disk& disk, const std::string& path, const RunState& state,
                                                bool with_filter) {
    return open_or_lose_at(disk, path, state, with_filter ? filter_line_words : 0);
}

bool is_damage(const Error& error) {
    return error.code == Errc::corrupt || error.code == Errc::not_found || error.os_errno == EIO;
}

std::shared_ptr<const Run> in_bucket(std::shared_ptr<const Run> run, std::int64_t bucket) {
    if (run->state().bucket == bucket) return run;
    return std::make_shared<RebucketedRun>(std::move(run), bucket);
}

Status write_run(os::Disk& disk, const std::string& path, std::vector<RunEntry>&& entries) {
    const detail::HugeArray<RunEntry> in_order = sorted(std::move(entries));
    auto file = TRY(open_empty(disk, path));
    RunWriter writer(*file, in_order.size());
    for (std::size_t i = 0; i < in_order.size(); i++)
        TRY(writer.add(in_order[i]));
    TRY(writer.finish());
    return disk.sync_dir(os::parent_of(path));
}

Status merge_runs(os::Disk& disk, const std::string& path, const std::vector<std::shared_ptr<const Run>>& runs) {
    std::vector<const Run*> by_number;
    by_number.reserve(runs.size());
    for (const auto& run : runs)
        by_number.push_back(run.get());
    std::ranges::sort(by_number, {}, [](const Run* run) { return run->state().number; });
    std::uint64_t count = 0;
    std::vector<RunCursor> cursors;
    for (const Run* run : by_number) {
        count += run->state().count;
        TRY(cursors.emplace_back(*run).start());
    }
    auto file = TRY(open_empty(disk, path));
    RunWriter writer(*file, count);
    for (;;) {
        // A handful of inputs: looking at each is cheaper than a heap. The first of equal ids is of the lowest number.
        RunCursor* least = nullptr;
        for (RunCursor& cursor : cursors)
            if (cursor.get() && (!least || before(*cursor.get(), *least->get()))) least = &cursor;
        if (!least) break;
        TRY(writer.add(*least->get()));
        TRY(least->step());
    }
    TRY(writer.finish());
    return disk.sync_dir(os::parent_of(path));
}

std::vector<std::vector<RunState>> plan_merges(const std::vector<RunState>& runs) {
    std::map<std::int64_t, std::vector<RunState>> buckets;
    for (const RunState& run : runs)
        buckets[run.bucket].push_back(run);
    std::vector<std::vector<RunState>> groups;
    for (auto& [bucket, in_bucket] : buckets) {
        auto group = plan_bucket(std::move(in_bucket), bucket == buckets.rbegin()->first);
        if (!group.empty()) groups.push_back(std::move(group));
    }
    return groups;
}

std::string run_name(std::uint64_t number) {
    return "run" + std::to_string(number) + ".dd";
}
std::string run_path(const std::string& dir, std::uint64_t number) {
    return dir + "/" + run_name(number);
}
std::size_t fences_bytes(std::uint64_t count) {
    return static_cast<std::size_t>(Layout(count).pages * 8);
}
std::size_t filter_bytes(std::uint64_t count, std::size_t width) {
    return detail::HugeArray<std::uint64_t>::memory_bytes(static_cast<std::size_t>(Layout(count).lines) * width);
}

std::vector<std::size_t> filters_within(const std::vector<RunState>& runs, std::size_t memory_bytes) {
    for (const RunState& run : runs)
        memory_bytes -= std::min(memory_bytes, fences_bytes(run.count));
    const auto all_bytes = [&runs](std::size_t width) {
        return std::accumulate(runs.begin(), runs.end(), std::size_t{0}, [width](std::size_t sum, const RunState& run) {
            return sum + filter_bytes(run.count, width);
        });
    };
    std::size_t width = filter_line_words;
    while (width > 1 && all_bytes(width) > memory_bytes)
        width /= 2;
    std::vector<std::size_t> widths(runs.size());
    for (const std::size_t i : newest_first(runs)) {
        const std::size_t bytes = filter_bytes(runs[i].count, width);
        if (bytes > memory_bytes) continue;
        memory_bytes -= bytes;
        widths[i] = width;
    }
    return widths;
}

Status load_filters(os::Disk& disk, std::vector<std::shared_ptr<const Run>>& runs, std::size_t kept_bytes,
                    std::size_t bytes_max, std::size_t& held_bytes) {
    std::vector<RunState> states;
    states.reserve(runs.size());
    for (const auto& run : runs)
        states.push_back(run->state());
    const std::vector<std::size_t> widths = filters_within(states, kept_bytes);
    for (const std::size_t i : newest_first(states)) {
        if (runs[i]->filter_width() >= widths[i] || runs[i]->is_damaged()) continue;
        // The run that is open now lives on beside the new one until nobody looks up in it any more.
        const std::size_t bytes = fences_bytes(states[i].count) + filter_bytes(states[i].count, widths[i]);
        if (held_bytes + bytes > bytes_max) return {};
        runs[i] = TRY(open_or_lose_at(disk, runs[i]->path(), states[i], widths[i]));
        held_bytes += runs[i]->memory_bytes();
    }
    return {};
}

Result<std::vector<std::shared_ptr<const Run>>> open_runs(os::Disk& disk, const std::string& dir,
                                                          const std::vector<RunState>& states,
                                                          const std::vector<std::shared_ptr<const Run>>& present,
                                                          std::size_t memory_bytes) {
    std::vector<std::shared_ptr<const Run>> runs;
    const std::vector<std::size_t> widths = filters_within(states, memory_bytes);
    for (std::size_t i = 0; i < states.size(); i++) {
        auto same = std::ranges::find_if(present, [&](const std::shared_ptr<const Run>& run) {
            return run->state().number == states[i].number && run->path() == run_path(dir, states[i].number) &&
                   run->filter_width() >= widths[i];
        });
        if (same != present.end()) {
            runs.push_back(*same);
            continue;
        }
        runs.push_back(TRY(open_or_lose_at(disk, run_path(dir, states[i].number), states[i], widths[i])));
    }
    return runs;
}

Status remove_unlisted_runs(os::Disk& disk, const std::string& dir, const std::vector<RunState>& listed) {
    const auto names = disk.list(dir);
    if (!names && names.error().code == Errc::not_found) return {};  // comes with the first run
    if (!names) return names.error();
    for (const std::string& name : names.value()) {
        if (!name.starts_with("run") || !name.ends_with(".dd")) continue;
        const auto number = leading_number<std::uint64_t>(std::string_view(name).substr(3));
        if (name != run_name(number)) continue;  // not a name that we make
        if (std::ranges::find(listed, number, &RunState::number) != listed.end()) continue;
        TRY(disk.remove(dir + "/" + name));
    }
    return {};
}

std::string id_bytes(const record::Fingerprint& id) {
    const beu64 halves[] = {id.hi, id.lo};
    return std::string(bytes_of(halves));
}

record::Fingerprint id_of_bytes(std::string_view bytes) {
    beu64 halves[2];
    if (bytes.size() != sizeof halves) return {};
    std::memcpy(halves, bytes.data(), sizeof halves);
    return {halves[0], halves[1]};
}

std::string encode_runs(const std::vector<RunState>& runs) {
    std::string out;
    WireWriter w(out);
    w.u8(1);
    w.u32(static_cast<std::uint32_t>(runs.size()));
    for (const RunState& run : runs) {
        w.i64(run.bucket);
        w.u64(run.number);
        w.u64(run.count);
    }
    return out;
}

Result<std::vector<RunState>> decode_runs(std::string_view bytes) {
    const Error bad{Errc::corrupt, "cannot decode the checkpoint's list of dedup runs"};
    WireReader r(bytes);
    if (r.u8() != 1) return bad;
    const std::uint32_t count = r.u32();
    if (!r.ok() || r.left() != std::size_t{count} * 24) return bad;
    std::vector<RunState> runs(count);
    for (RunState& run : runs) {
        run.bucket = r.i64();
        run.number = r.u64();
        run.count = r.u64();
        if (run.count > count_max) return bad;
    }
    return runs;
}

}  // namespace weir::dedup
