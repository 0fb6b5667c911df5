#include "log/groups.h"

#include "base/message.h"
#include "base/text.h"
#include "record/json.h"

namespace weir::log {
namespace {

constexpr std::size_t group_name_bytes_max = 255;

}  // namespace

Status check_group_name(std::string_view name) {
    if (!name.empty() && name.size() <= group_name_bytes_max && record::is_utf8(name) && printable(name) == name)
        return {};
    return Error{Errc::invalid_argument, "a group's name has 1 to 255 bytes of UTF-8, without control characters"};
}

// The numbers stand for a member's place in memory, and for a row in view.db.
std::size_t GroupMember::bytes() const {
    return 256 + id.size() + instance_id.size() + client_id.size() + host.size() + metadata.size() + assignment.size() +
           partitions.size() * (32 + id.size());
}

std::size_t ConsumerMember::bytes() const {
    std::size_t all = 512 + id.size() + instance_id.size() + client_id.size() + host.size() + classic_protocol.size() +
                      assignor.size() + pattern.size() + grants.size() * (64 + id.size());
    for (const std::string& topic : topics)
        all += 32 + topic.size();
    for (const GroupTopic& topic : streams)
        all += 64 + topic.name.size();
    return all;
}

std::string ConsumerMember::encode() const {
    std::string encoded;
    MessageWriter out(encoded);
    consumer_member_fields(out, *this);
    return encoded;
}

Result<ConsumerMember> ConsumerMember::decode(std::string_view encoded) {
    MessageReader in(encoded);
    ConsumerMember member;
    consumer_member_fields(in, member);
    if (!in.is_whole()) return Error{Errc::corrupt, "the stored member of a consumer group is malformed"};
    return member;
}

}  // namespace weir::log
