#include "server/reloader.h"

#include "obs/log.h"
#include "os/clock.h"
#include "os/thread.h"
#include "server/certificate_watch.h"
#include "server/monitor_settings.h"
#include "server/setting_values.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

namespace weir::server {
namespace {

constexpr std::chrono::seconds patience{30};
constexpr std::chrono::seconds certificate_look{1};

}  // namespace

Reloader::Reloader(CurrentSettings& settings, auth::Activity& activity, ReadSettings read_again,
                   std::function<void(const Settings&)> change)
    : settings_(settings),
      activity_(activity),
      read_again_(std::move(read_again)),
      change_(std::move(change)),
      thread_(os::start_thread("weir-settings", [this] { run(); })) {}

Reloader::~Reloader() {
    asked_.close();
}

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
    while (true) {
        asked_.wait_for(certificate_look);
        asked_.drain(asked);
        if (asked.empty() && asked_.closed()) return;
        if (asked.empty()) {
            if (certificate.look(settings_, os::RealClock().wall_ms())) change_(settings_.now()->settings);
            continue;
        }
        // A later request gets a later reading, because the files may have changed in between.
        const Result<http::Reloaded> done = reload_settings(settings_, read_again_);
        if (done) change_(settings_.now()->settings);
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
