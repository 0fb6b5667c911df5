#include "server/reloader.h"

#include "connection/connection.h"
#include "obs/log.h"
#include "os/clock.h"
#include "os/thread.h"
#include "server/added_connections.h"
#include "server/setting_values.h"
#include "server/settings_parts.h"
#include "tls/context.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <sys/stat.h>
#include <utility>
#include <vector>

namespace weir::server {
namespace {

constexpr std::chrono::seconds patience{30};
constexpr std::chrono::seconds files_look{1};

// Follows links, which is what certbot and Kubernetes replace. The change time covers copies that keep the old
// modification time, and new permissions.
std::string file_stamp(const std::string& path) {
    struct stat facts {};
    if (::stat(path.c_str(), &facts) != 0) return "missing ";
    return concat(facts.st_ino, ' ', facts.st_size, ' ', facts.st_ctim.tv_sec, '.', facts.st_ctim.tv_nsec, ' ');
}

Result<http::Reloaded> load_certificate(CurrentSettings& settings, std::int64_t now_ms) {
    LoadedSettings next = *settings.now();
    next.settings.door.tls = TRY(tls::Context::server(next.settings.tls_cert_file, next.settings.tls_key_file));
    return settings.take(next, now_ms);
}

}  // namespace

bool CertificateWatch::look(CurrentSettings& settings, std::int64_t now_ms) {
    const auto before = settings.now();
    if (before->settings.door.tls == nullptr) return false;
    const std::string stamp = file_stamp(before->settings.tls_cert_file) + file_stamp(before->settings.tls_key_file);
    if (std::exchange(seen_, stamp) != stamp || loaded_ == stamp) return false;
    const Result<http::Reloaded> taken = load_certificate(settings, now_ms);
    if (!taken) {
        if (std::exchange(reported_, stamp) != stamp)
            obs::log(obs::Level::warning, "certificate_not_reloaded", {{"why", taken.error().detail}});
        return false;
    }
    loaded_ = stamp;
    const auto after = settings.now();
    const tls::Certificate& certificate = after->settings.door.tls->certificate();
    if (certificate.sha256 != before->settings.door.tls->certificate().sha256)
        obs::log(obs::Level::info, "certificate_reloaded",
                 {{"subject", certificate.subject}, {"sha256", certificate.sha256}});
    return true;  // the intermediates may be new even if the certificate is not
}

bool ConnectionWatch::look(CurrentSettings& settings, std::int64_t now_ms) {
    const auto before = settings.now();
    // Each change is read twice, because a second change within one tick of the clock leaves the same stamp.
    const std::string stamp = file_stamp(added_folder(before->settings.data_dir));
    if (stamp == seen_ && stamp == seen_before_) return false;
    seen_before_ = std::exchange(seen_, stamp);
    LoadedSettings next = *before;
    std::vector<std::string> warnings = read_added_connections(next.settings);
    for (const std::string& warning : warnings)
        if (std::ranges::count(reported_, warning) == 0)
            obs::log(obs::Level::warning, "settings", {{"warning", warning}});
    reported_ = std::move(warnings);
    if (next.settings.connections->all == before->settings.connections->all) return false;
    const std::string shown = show_connections(next.settings);
    for (EffectiveSetting& setting : next.effective)
        if (setting.name == "connections") setting.value = shown;
    if (!settings.take(next, now_ms)) return false;
    obs::log(obs::Level::info, "connections_changed", {{"connections", shown}});
    return true;
}

Reloader::Reloader(CurrentSettings& settings, auth::Activity& activity, ReadSettings read_again,
                   std::function<void()> changed)
    : settings_(settings),
      activity_(activity),
      read_again_(std::move(read_again)),
      changed_(std::move(changed)),
      thread_(os::start_thread("weir-settings", [this] { run(); })) {}

Result<http::Reloaded> Reloader::reload() {
    const auto answer = std::make_shared<Answer>(0);
    if (!asked_.post(std::shared_ptr<Answer>(answer))) return Error{Errc::shutting_down, "this node is shutting down"};
    std::vector<Result<http::Reloaded>> came;
    answer->wait_for(patience);
    answer->drain(came);
    if (came.empty())
        return Error{Errc::deadline,
                     "reading the settings takes longer than 30 s; the server's log will show the result"};
    return std::move(came.front());
}

void Reloader::run() {
    std::vector<std::shared_ptr<Answer>> asked;
    CertificateWatch certificate;
    ConnectionWatch connections;
    while (true) {
        asked_.wait_for(files_look);
        asked_.drain(asked);
        if (asked.empty() && asked_.closed()) return;
        if (asked.empty()) {
            if (certificate.look(settings_, os::RealClock().wall_ms())) changed_();
            if (connections.look(settings_, os::RealClock().wall_ms())) changed_();
            continue;
        }
        // A later request gets a later reading, because the files may have changed in between.
        const Result<http::Reloaded> done = reload_settings(settings_, read_again_);
        if (done) changed_();
        activity_.set_audits_reads(settings_.now()->settings.audits_reads);
        if (done && std::ranges::count(asked, nullptr) > 0) {  // the door audits those who wait for an answer
            activity_.note_change({.peer = {}, .name = {}, .role = auth::Role::admin}, "reload", {},
                                  "SIGHUP; changed: " + list_text(done.value().changed));
            activity_.store();
        }
        for (const auto& answer : asked)
            if (answer != nullptr) answer->post(Result<http::Reloaded>(done));
        asked.clear();
    }
}

Result<http::Reloaded> reload_settings(CurrentSettings& settings, const ReadSettings& read_again) {
    const Result<LoadedSettings> read = read_again();
    // invalid_argument also where a file is gone or cannot be read: it is not the door that lacks something.
    Result<http::Reloaded> done = read ? settings.take(read.value(), os::RealClock().wall_ms())
                                       : Error{Errc::invalid_argument, read.error().detail};
    if (!done) {
        obs::log(obs::Level::warning, "settings_not_reloaded", {{"why", done.error().detail}});
        return done;
    }
    use_log_level(read.value().settings);
    for (const std::string& warning : read.value().warnings)
        obs::log(obs::Level::warning, "settings", {{"warning", warning}});
    // A terminal shows warnings alone.
    obs::log(done.value().waiting.empty() ? obs::Level::info : obs::Level::warning, "settings_reloaded",
             {{"changed", list_text(done.value().changed)}, {"at_next_start", list_text(done.value().waiting)}});
    return done;
}

}  // namespace weir::server
