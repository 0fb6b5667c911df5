#include "catalog/clocks.h"

#include "base/text.h"
#include "binder/tokens.h"

#include <map>
#include <vector>

namespace weir::catalog {

std::string trusted_clocks_warning(const apply::Definitions& present, std::string_view name) {
    const record::StreamPtr first = present.stream(present.declared_name(name));
    if (first == nullptr) return {};
    std::map<ObjectId, bool> has_sent_times;  // of `first` and of the streams that are derived from it
    std::vector<std::string> cures;
    const auto add = [&](const record::Stream& stream, bool inherits_times) {
        has_sent_times[stream.id] = inherits_times || stream.schema.event_time >= 0;
        if (has_sent_times[stream.id] && stream.schema.trusts_clocks)
            cures.push_back(concat("ALTER STREAM ", sql::quoted_if_needed(stream.name), " SET CLOCKS UNTRUSTED"));
    };
    add(*first, false);
    for (const apply::ViewPtr& flow : present.flows_in_order()) {
        bool is_derived = false, inherits_times = false;
        for (const ObjectId source : flow->sources) {
            if (!has_sent_times.contains(source)) continue;
            is_derived = true;
            inherits_times = inherits_times || has_sent_times[source];
        }
        const record::StreamPtr output = present.stream(flow->name);
        if (is_derived && output != nullptr && !output->is_table()) add(*output, inherits_times);
    }
    if (cures.empty()) return {};
    return concat("one sender to ", first->name, " whose clock is ahead can make the events of all others late. Run ",
                  join_with(cures, "; "));
}

}  // namespace weir::catalog
