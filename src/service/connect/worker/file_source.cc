// Reads each file that matches a pattern once. The file that is being read, and the number of its events that are
// stored, go into the same entry as those events. A finished file is remembered as hashes of its name and version, in
// one of 64 objects, so that remembering one more does not write them all.
#include "connect/worker/job.h"
#include "os/digest.h"
#include "target/file_store.h"

#include <algorithm>
#include <fnmatch.h>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <utility>

namespace weir::connect {
namespace {

using target::StoredFile;

constexpr std::size_t files_remembered_max = 100'000;
constexpr std::size_t files_at_once = 10'000;
constexpr std::size_t name_digits = 20, version_digits = 12;
constexpr int file_lists = 64;

class FileSource {
  public:
    FileSource(Job& job, ReadFile read_file)
        : job_(job), progress_(job.progress), read_file_(read_file), store_(target::file_store(job.connection)) {}

    Error run() {
        for (int list = 0; list < file_lists; list++) {
            const std::string text = TRY(job_.load(part_of(list)));
            for (std::size_t at = 0; at + name_digits < text.size(); at += name_digits + version_digits)
                lists_[list][text.substr(at, name_digits)] = text.substr(at + name_digits, version_digits);
        }
        while (true) {
            TRY(look());
            job_.mark_healthy();
            for (const auto& [path, file] : waiting_) {
                TRY(read(file));
                progress_.lag--;
                TRY(job_.report());
            }
            TRY(job_.report());
            // Each listing of a bucket costs money.
            const bool is_bucket = job_.connection.kind == connection::Kind::s3;
            for (int left = is_bucket ? 5 : 1; left > 0 && waiting_.size() < files_at_once; left--) {
                TRY(job_.wait(1000));
                TRY(job_.report());
            }
        }
    }

  private:
    static std::string part_of(int list) { return "files." + std::to_string(list); }
    static int list_of(const std::string& name) { return std::stoi(name.substr(0, 2), nullptr, 16) % file_lists; }
    std::string hash(const std::string& text, std::size_t digits) {
        return os::hex_of(sha256_.of(text)).substr(0, digits);
    }

    std::size_t remembered() const {
        std::size_t count = 0;
        for (const auto& [list, files] : lists_)
            count += files.size();
        return count;
    }

    Status save_list(int list) {
        std::string text;
        for (const auto& [name, version] : lists_[list])
            text += name + version;
        return job_.save(part_of(list), std::move(text));
    }

    Status remember(const StoredFile& file) {
        const std::string name = hash(file.path, name_digits);
        lists_[list_of(name)][name] = hash(file.version, version_digits);
        return save_list(list_of(name));
    }

    bool matches(const std::string& path) const {
        const std::string& pattern = job_.definition.said.target;
        const std::size_t deep = pattern.find("**/");
        if (path.starts_with('.') || path.find("/.") != std::string::npos) return false;  // unfinished, by custom
        if (deep == std::string::npos) return ::fnmatch(pattern.c_str(), path.c_str(), FNM_PATHNAME) == 0;
        std::string expanded = std::string(pattern).erase(deep, 3);
        for (auto depth = std::ranges::count(path, '/') - std::ranges::count(expanded, '/'); depth > 0; depth--)
            expanded.insert(deep, "*/");
        return ::fnmatch(expanded.c_str(), path.c_str(), FNM_PATHNAME) == 0;
    }

    // Fills waiting_, after finishing the file that an earlier run began.
    Status look() {
        const std::string& pattern = job_.definition.said.target;
        std::set<std::string> present;
        std::vector<StoredFile> changed;
        std::optional<StoredFile> begun;
        waiting_.clear();
        progress_.lag = 0;
        TRY(store_->list(pattern.substr(0, pattern.find_first_of("*?[\\")), [&](const StoredFile& file) {
            if (!matches(file.path)) return Status();
            const std::string name = hash(file.path, name_digits);
            const auto& list = lists_[list_of(name)];
            if (const auto known = list.find(name); known != list.end()) {
                present.insert(name);
                if (file.is_settled && known->second != hash(file.version, version_digits)) changed.push_back(file);
            } else if (file.path == progress_.file) {
                begun = file;
            } else {
                progress_.lag++;
                if (file.is_settled) waiting_.emplace(file.path, file);
                if (waiting_.size() > files_at_once) waiting_.erase(std::prev(waiting_.end()));
            }
            return Status();
        }));
        for (const StoredFile& file : changed) {
            TRY(report(file.path, "the file has changed since it was read, and is not read again"));
            TRY(remember(file));
        }
        if (remembered() + waiting_.size() > files_remembered_max) TRY(forget_all_but(present));
        if (progress_.file.empty()) return {};
        if (begun && begun->version == progress_.version) return read(*begun);
        if (const std::string name = hash(progress_.file, name_digits); !lists_[list_of(name)].contains(name)) {
            TRY(report(progress_.file, "the file was changed or removed after " +
                                           std::to_string(progress_.position.passed) + " of its events were read"));
            TRY(remember(begun.value_or(StoredFile{progress_.file, progress_.version})));
        }
        progress_.file.clear();
        return {};
    }

    // Only when room is needed: a disk that is not mounted also looks as if its files were gone.
    Status forget_all_but(const std::set<std::string>& present) {
        for (auto& [list, files] : lists_)
            if (std::erase_if(files, [&present](const auto& item) { return !present.contains(item.first); }) > 0)
                TRY(save_list(list));
        while (remembered() + waiting_.size() > files_remembered_max && waiting_.size() > 1)
            waiting_.erase(std::prev(waiting_.end()));
        if (remembered() + waiting_.size() <= files_remembered_max) return {};
        return Error{Errc::unsupported,
                     "the source has read 100,000 files that are still there, and cannot remember more. Move or delete "
                     "old files, then use RESUME SOURCE"};
    }

    Status report(const std::string& path, const std::string& why) {
        TRY(job_.refuse({0, -1, 0, path, why}));
        return job_.save_progress();
    }

    Status read(const StoredFile& file) {
        const record::StreamPtr stream = TRY(job_.in_snapshot([this] { return job_.stream(); }));
        const Result<int> opened = store_->open(file, job_.shard_dir);
        if (!opened) {  // the next listing tells what became of it
            if (opened.error().code == Errc::not_found && progress_.file.empty()) return {};
            return opened.error();
        }
        if (progress_.file != file.path) progress_.position.passed = 0;
        progress_.file = file.path;
        progress_.version = file.version;
        std::int64_t skipped = progress_.position.passed, left_out = 0;
        std::string problems;
        FileInput input{opened.value(), file.path, job_.definition.said.format, {}, {}, {}, {}};
        if (!stream->schema.lenient) input.columns = record::csv_columns(stream->schema);
        input.on_events = [&](std::string_view lines, std::int64_t count) {
            for (; skipped > 0 && count > 0; skipped--, count--)
                lines.remove_prefix(lines.find('\n') + 1);
            progress_.position.passed += count;
            return count == 0 ? Status() : job_.store(std::string(lines), count);
        };
        input.on_left_out = [&](std::int64_t count, const std::string& why) {
            left_out += count;
            problems += std::to_string(count) + " left out: " + why + "; ";
        };
        std::vector<std::string> notes;
        input.on_note = [&notes](const std::string& note) { notes.push_back(note); };
        Status done = read_file_(input);
        if (!done && done.error().code != Errc::corrupt) return done;
        if (!done) problems += "the rest cannot be read: " + done.error().detail + "; ";
        for (const std::string& note : notes)
            TRY(job_.warn(file.path, note));
        if (!problems.empty()) TRY(report(file.path, problems.substr(0, problems.size() - 2)));
        if (!notes.empty()) TRY(job_.save_progress());
        TRY(remember(file));
        progress_.position.refused += left_out;
        progress_.file.clear();
        return {};
    }

    Job& job_;
    Progress& progress_;
    const ReadFile read_file_;
    const std::unique_ptr<target::FileStore> store_;
    os::Sha256 sha256_;
    std::map<int, std::map<std::string, std::string>> lists_;  // hashes of names and versions
    std::map<std::string, StoredFile> waiting_;                // by path
};

}  // namespace

Error run_file_source(Job& job, ReadFile read_file) {
    return FileSource(job, read_file).run();
}

}  // namespace weir::connect
