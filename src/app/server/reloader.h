// Reads the settings of a running node again, on a thread of its own: they are files, and several may ask at once.
// The same thread notices a renewed certificate and an added connection.
#pragma once

#include "auth/activity.h"
#include "os/inbox.h"
#include "server/current_settings.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <unistd.h>
#include <vector>

namespace weir::server {

// Notices that the files of the certificate have changed, and loads them. It reads no other setting, so a configuration
// file that somebody is still editing does not take effect with a renewal.
class CertificateWatch {
  public:
    // True: `settings` has a new certificate. Files are loaded once they are the same in two calls, because a renewal
    // writes one after the other. Files that cannot be used are logged once, and tried again with each call.
    bool look(CurrentSettings& settings, std::int64_t now_ms);

  private:
    std::string seen_, loaded_, reported_;  // stamps of both files
};

// Notices what `weir connection add` and `rm` have changed. It also reads no other setting.
class ConnectionWatch {
  public:
    bool look(CurrentSettings& settings, std::int64_t now_ms);  // true: `settings` has other connections

  private:
    std::string seen_, seen_before_;     // stamps of the folder
    std::vector<std::string> reported_;  // warnings
};

// Reads the settings into `settings`, and logs the result. Errors: invalid_argument: a mistake in the settings, a line
// each, and nothing has changed.
Result<http::Reloaded> reload_settings(CurrentSettings& settings, const ReadSettings& read_again);

class Reloader {
  public:
    // `changed` is called on that thread when there are new settings. `settings` and `activity` outlive this object.
    Reloader(CurrentSettings& settings, auth::Activity& activity, ReadSettings read_again,
             std::function<void()> changed);
    ~Reloader() { asked_.close(); }  // whoever waits is answered first

    void ask() { asked_.post(nullptr); }  // the log tells what came of it. Any thread
    // Asks, and waits for what comes of it. Errors: those of reload_settings(), deadline, shutting_down. Any thread.
    Result<http::Reloaded> reload();

  private:
    using Answer = os::Inbox<Result<http::Reloaded>>;
    void run();

    CurrentSettings& settings_;
    auth::Activity& activity_;
    const ReadSettings read_again_;
    const std::function<void()> changed_;
    os::Inbox<std::shared_ptr<Answer>> asked_{0};  // null: nobody waits. As many as there are threads of the door
    std::jthread thread_;
};

}  // namespace weir::server
