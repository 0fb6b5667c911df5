#include "definitions/stored_stream.h"

namespace weir::apply {

Result<sql::CreateStream> stored_stream(const std::string& name, const std::string& statement) {
    return prefixed(sql::parse_as<sql::CreateStream>(statement), "the definition of ", name, ": ");
}

std::shared_ptr<record::Stream> stream_of(const log::DefineStream& define, const sql::CreateStream& create,
                                          std::int64_t created_at_ms) {
    auto def = std::make_shared<record::Stream>(sql::stream_of(create, define.statement));
    def->id = define.id;
    def->name = define.name;
    def->version = define.version;
    def->created_at_ms = created_at_ms;
    return def;
}

}  // namespace weir::apply
