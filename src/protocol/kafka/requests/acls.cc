// DescribeAcls, CreateAcls and DeleteAcls, answered as by a Kafka without an authorizer. Tools such as MirrorMaker go
// on after that answer, but fail if the requests are not offered.
#include "kafka/detail/call.h"
#include "kafka/requests/readers.h"

#include <utility>

namespace weir::kafka {
namespace {

void write_no_acls(Writer& out) {
    out.code(Code::security_disabled);
    out.string("Weirhouse has no ACLs: give each API key a role and a list of streams instead");
}

// An ACL and a filter for ACLs have the same fields. Returns the type of its resource.
std::int8_t read_acl(Reader& in) {
    const std::int8_t type = in.i8();
    in.string();  // resource
    in.i8();      // type of the pattern
    in.string();  // principal
    in.string();  // host
    in.i8();      // operation
    in.i8();      // permission
    return type;
}

Action refuse_each_acl(Reader& in, bool lists_matches) {
    return [acls = in.structs([&in] { return read_acl(in); }), lists_matches](const CallPtr& call) {
        Writer out = call->response();
        out.structs(acls, [&](std::int8_t) {
            write_no_acls(out);
            if (lists_matches) out.count(0);
        });
        call->answer(std::move(out));
    };
}

}  // namespace

Action read_describe_acls(Reader& in) {
    read_acl(in);
    return [](const CallPtr& call) {
        Writer out = call->response();
        write_no_acls(out);
        out.count(0);
        call->answer(std::move(out));
    };
}

Action read_create_acls(Reader& in) {
    return refuse_each_acl(in, false);
}

Action read_delete_acls(Reader& in) {
    return refuse_each_acl(in, true);
}

}  // namespace weir::kafka
