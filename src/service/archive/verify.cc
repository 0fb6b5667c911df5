#include "archive/verify.h"

#include "archive/log_walk.h"
#include "os/digest.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <utility>

namespace weir::archive {
namespace {

class Verifier {
  public:
    Verifier(Reader& reader, const Listing& history) : reader_(reader), history_(history) {}

    Result<Verified> run() {
        if (history_.bases.empty()) found_.damage.emplace_back("it has no complete base");
        TRY(check_pieces());
        for (const LogIndex index : history_.bases)
            TRY(note(check_base(index)));
        TRY(check_marks());
        TRY(check_log());
        found_.objects = history_.pieces.size() + history_.bases.size() + history_.marks.size() +
                         history_.row_marks.size() + history_.log.size();
        return std::move(found_);
    }

  private:
    // Records damage, so that the check goes on. Returns any other error.
    Status note(const Status& checked) {
        if (checked || checked.error().code != Errc::corrupt) return checked;
        found_.damage.push_back(checked.error().detail);
        return {};
    }

    Status check_pieces() {
        std::vector<std::string> paths;
        paths.reserve(history_.pieces.size());
        for (const Piece& piece : history_.pieces)
            paths.push_back(piece_path(history_.id, piece));
        Reader::Objects objects(reader_, paths);
        os::Sha256 sha256;
        const auto check = [&](std::size_t number) -> Status {
            const std::string digest = os::hex_of(sha256.of(TRY(objects.get(number))));
            return digest == history_.pieces[number].sha256 ? Status() : damaged(paths[number]);
        };
        for (std::size_t i = 0; i < paths.size(); i++)
            TRY(note(check(i)));
        pieces_ = {paths.begin(), paths.end()};
        return {};
    }

    Status check_base(LogIndex index) {
        const Base base = TRY(read_base(reader_.store(), history_.id, index));
        base_histories_.emplace(index, base.head.history);
        for (const std::vector<Piece>& file : base.pieces) {
            for (const Piece& piece : file)
                if (const std::string path = piece_path(history_.id, piece); !pieces_.contains(path))
                    found_.damage.push_back(concat(path, " is missing, and the base at ", index.value, " needs it"));
        }
        return {};
    }

    Status check_marks() {
        std::vector<std::string> paths;
        paths.reserve(history_.marks.size() + history_.row_marks.size());
        for (const LogIndex index : history_.marks)
            paths.push_back(marks_path(history_.id, index));
        for (const LogName& name : history_.row_marks)
            paths.push_back(name.path);
        Reader::Objects objects(reader_, paths);
        const auto check = [&](std::size_t number) -> Status {
            return decode_marks(TRY(objects.get(number))) ? Status() : damaged(paths[number]);
        };
        for (std::size_t i = 0; i < paths.size(); i++)
            TRY(note(check(i)));
        return {};
    }

    Result<bool> check_entry(const LogEntry& entry) {
        if (!entry.is_command) return true;
        std::vector<Mark> of_rows;
        const std::vector<Mark> marks = marks_in(TRY(log::decode_entry(entry.payload)), entry.index, &of_rows);
        const auto has_entry = [&entry](const LogName& name) { return name.first <= entry.index; };
        if (!of_rows.empty() &&
            std::none_of(std::ranges::lower_bound(history_.row_marks, entry.index, {}, &LogName::last),
                         history_.row_marks.end(), has_entry))
            found_.damage.push_back(concat(history_.id, "/rows/ lacks the marks of index ", entry.index.value));
        if (!marks.empty() && !std::ranges::binary_search(history_.marks, marks.front().index))
            found_.damage.push_back(marks_path(history_.id, marks.front().index) + " is missing");
        return true;
    }

    void check_joins(const LogWalk& walk, const LogHead& head) {
        const Status joined = walk.check_joins(head);
        if (joined) return;
        if (joined.error().code == Errc::corrupt)
            found_.damage.push_back(joined.error().detail);
        else if (history_.bases.empty() || history_.bases.back().value + 1 < head.first.value)
            found_.damage.push_back(joined.error().detail + ", and no base follows it yet");
        else
            found_.gaps.push_back(joined.error().detail);
    }

    void check_bases_against(const LogName& name, const LogHead& head) {
        for (auto base = base_histories_.begin(); base != base_histories_.end();) {
            const bool differs = base->second.differs_from(head.history);
            if (differs)
                found_.damage.push_back(concat("the base at ", base->first.value, " and ", name.path,
                                               " differ: two copies of a data directory have written to this history"));
            base = differs ? base_histories_.erase(base) : std::next(base);
        }
    }

    Status check_log() {
        if (history_.log.empty()) return {};
        std::vector<std::string> paths;
        paths.reserve(history_.log.size());
        for (const LogName& name : history_.log)
            paths.push_back(name.path);
        Reader::Objects objects(reader_, std::move(paths));
        // No restore needs the entries up to the first base, and they may be expiring.
        const LogIndex start = history_.bases.empty() ? history_.log.front().first : history_.bases.front();
        LogWalk walk(start);
        std::set<LogIndex> named_bases;
        const auto check = [&](std::size_t number) -> Status {
            const LogName& name = history_.log[number];
            const LogObject object = TRY(log_object_of(name, TRY(objects.get(number))));
            named_bases.insert(object.head.base);
            check_joins(walk, object.head);
            check_bases_against(name, object.head);
            walk.skip_to(LogIndex(name.first.value - 1));
            return walk.add(name, object, [this](const LogEntry& entry) { return check_entry(entry); });
        };
        for (std::size_t i = 0; i < history_.log.size(); i++) {
            TRY(note(check(i)));
            walk.skip_to(history_.log[i].last);
        }
        for (const LogIndex index : named_bases)
            if (index > start && !std::ranges::binary_search(history_.bases, index))
                found_.damage.push_back(base_path(history_.id, index) + " is missing");
        return {};
    }

    Reader& reader_;
    const Listing& history_;
    std::set<std::string> pieces_;  // the paths of those that are there
    std::map<LogIndex, log::History> base_histories_;
    Verified found_;
};

}  // namespace

Result<Verified> verify(Reader& reader, const Listing& history) {
    return Verifier(reader, history).run();
}

}  // namespace weir::archive
