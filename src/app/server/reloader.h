// Reads the settings of a running node again, on a thread of its own: they are files, and several may ask at once.
// The same thread notices a renewed certificate.
#pragma once

#include "auth/activity.h"
#include "os/inbox.h"
#include "server/current_settings.h"

#include <functional>
#include <memory>
#include <thread>

namespace weir::server {

// Reads the settings into `settings`, and logs the result. Errors: invalid_argument: a mistake in the settings, a line
// each, and nothing has changed.
Result<http::Reloaded> reload_settings(CurrentSettings& settings, const ReadSettings& read_again);

class Reloader {
  public:
    // `change` is told the new settings, on that thread. `settings` and `activity` outlive this object.
    Reloader(CurrentSettings& settings, auth::Activity& activity, ReadSettings read_again,
             std::function<void(const Settings&)> change);
    ~Reloader();  // whoever waits is answered first

    void ask() { asked_.post(nullptr); }  // the log tells what came of it. Any thread
    // Asks, and waits for what comes of it. Errors: those of reload_settings(), deadline, shutting_down. Any thread.
    Result<http::Reloaded> reload();

  private:
    using Answer = os::Inbox<Result<http::Reloaded>>;
    void run();

    CurrentSettings& settings_;
    auth::Activity& activity_;
    const ReadSettings read_again_;
    const std::function<void(const Settings&)> change_;
    os::Inbox<std::shared_ptr<Answer>> asked_{0};  // null: nobody waits. As many as there are threads of the door
    std::jthread thread_;
};

}  // namespace weir::server
