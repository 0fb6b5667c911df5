#include "kafka/detail/workers.h"

#include "os/thread.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

namespace weir::kafka {

Workers::Workers(const std::string& name, std::size_t count) {
    for (std::size_t worker = 0; worker < count; ++worker) {
        threads_.push_back(os::start_thread(name, [worker, &inbox = inboxes_.emplace_back(SIZE_MAX)] {
            for (std::vector<Task> tasks; !inbox.closed(); tasks.clear()) {
                inbox.wait_for(std::chrono::minutes(1));
                inbox.drain_held(tasks);
                for (Task& task : tasks) {
                    if (!inbox.closed()) std::exchange(task, nullptr)(worker);
                    inbox.release(1);
                }
            }
        }));
    }
}

void Workers::post(Task task) {
    std::ranges::min_element(inboxes_, {}, &os::Inbox<Task>::bytes)->post(std::move(task), 1);
}

void Workers::stop() {
    for (os::Inbox<Task>& inbox : inboxes_)
        inbox.close();
    threads_.clear();
}

}  // namespace weir::kafka
