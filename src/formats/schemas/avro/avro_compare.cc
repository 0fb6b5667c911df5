// Avro's "Schema Resolution", applied to all values that the writer could write. The rules have the names that Avro's
// Java library gives them.
#include "schemas/avro/avro.h"
#include "schemas/json_tree.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace weir::schemas {
namespace {

std::string described(const AvroType& type) {
    const std::string kind(avro_kind_names[static_cast<std::size_t>(type.kind)]);
    return type.name.empty() ? kind : kind + " " + type.name;
}

bool is_promoted(AvroKind written, AvroKind read) {
    if (written == AvroKind::string || written == AvroKind::bytes)
        return read == AvroKind::string || read == AvroKind::bytes;
    return written >= AvroKind::int32 && read > written && read <= AvroKind::float64;
}

bool has_name_of(const AvroType& reader, const AvroType& writer) {
    return reader.name == writer.name || std::ranges::find(reader.aliases, writer.name) != reader.aliases.end();
}

class AvroComparison {
  public:
    AvroComparison(const AvroSchema& reader, const AvroSchema& writer, Findings& findings)
        : reader_(reader), writer_(writer), findings_(findings) {}

    void resolve(const AvroType& read, const AvroType& written, const std::string& path, std::size_t depth) {
        if (!findings_.may_go_on(depth)) return;
        if (written.kind == AvroKind::one_of) {
            for (const std::size_t branch : written.parts)
                resolve(read, writer_.types[branch], path, depth + 1);
        } else if (read.kind == AvroKind::one_of) {
            resolve_branch(read, written, path, depth);
        } else if (read.kind != written.kind && !is_promoted(written.kind, read.kind)) {
            findings_.add(path, "TYPE_MISMATCH",
                          concat("the writer's ", described(written), " cannot be read as ", described(read)));
        } else if (!has_name_of(read, written)) {
            findings_.add(path, "NAME_MISMATCH",
                          concat("the writer's ", described(written), " is ", described(read),
                                 " for the reader; keep the name, or add an alias"));
        } else {
            resolve_alike(read, written, path, depth);
        }
    }

  private:
    // The first branch of the same type, or else the first that the writer's type is promoted to.
    void resolve_branch(const AvroType& read, const AvroType& written, const std::string& path, std::size_t depth) {
        if (!findings_.may_go_on(depth, read.parts.size())) return;
        for (const bool is_exact : {true, false}) {
            for (const std::size_t index : read.parts) {
                const AvroType& branch = reader_.types[index];
                if (is_exact ? branch.kind == written.kind && has_name_of(branch, written)
                             : is_promoted(written.kind, branch.kind))
                    return resolve(branch, written, path, depth + 1);
            }
        }
        findings_.add(path, "MISSING_UNION_BRANCH", "the reader's union lacks the writer's " + described(written));
    }

    void resolve_alike(const AvroType& read, const AvroType& written, const std::string& path, std::size_t depth) {
        // The specification wants the same precision, but a higher one holds every value in the same bytes.
        if (read.logical == AvroLogical::decimal && written.logical == AvroLogical::decimal &&
            (read.precision < written.precision || read.scale != written.scale))
            findings_.add(path, "DECIMAL_MISMATCH",
                          "the reader's decimal has fewer digits or another scale, so use a new field");
        if (read.size != written.size)
            findings_.add(path, "FIXED_SIZE_MISMATCH", "the size of " + described(read) + " has changed");
        if (!read.parts.empty())
            resolve(reader_.types[read.parts[0]], writer_.types[written.parts[0]], path + "[*]", depth + 1);
        // Named types may contain themselves, and one report for each is enough.
        if (read.name.empty() || !seen_.emplace(&read, &written).second) return;
        if (!findings_.may_go_on(depth, written.symbols.size() + read.symbols.size() + written.fields.size())) return;
        const std::set<std::string_view> symbols(read.symbols.begin(), read.symbols.end());
        for (const std::string& symbol : written.symbols) {
            if (!read.default_symbol.empty() || symbols.contains(symbol)) continue;
            findings_.add(
                path, "MISSING_ENUM_SYMBOLS",
                concat("the reader's ", described(read), " lacks the symbol ", symbol, ", and has no default"));
        }
        resolve_fields(read, written, path, depth);
    }

    void resolve_fields(const AvroType& read, const AvroType& written, const std::string& path, std::size_t depth) {
        std::map<std::string_view, std::size_t> types;
        for (const AvroField& field : written.fields)
            types.emplace(field.name, field.type);
        for (const AvroField& field : read.fields) {
            if (!findings_.may_go_on(depth, 1 + field.aliases.size())) return;
            auto found = types.find(field.name);
            for (const std::string& alias : field.aliases)
                if (found == types.end()) found = types.find(alias);
            const std::string below = path + member_step(field.name);
            if (found != types.end())
                resolve(reader_.types[field.type], writer_.types[found->second], below, depth + 1);
            else if (field.default_value == AvroField::Default::invalid)
                findings_.add(below, "READER_FIELD_MISSING_DEFAULT_VALUE",
                              "the writer lacks this field, and the reader's default is not a value of its type " +
                                  described(reader_.types[field.type]) +
                                  "; the default null needs a union with \"null\"");
            else if (field.default_value == AvroField::Default::none)
                findings_.add(below, "READER_FIELD_MISSING_DEFAULT_VALUE",
                              "the writer lacks this field, and the reader has no default for it");
        }
    }

    const AvroSchema& reader_;
    const AvroSchema& writer_;
    Findings& findings_;
    std::set<std::pair<const AvroType*, const AvroType*>> seen_;
};

}  // namespace

void compare(const AvroSchema& reader, const AvroSchema& writer, Findings& findings) {
    AvroComparison(reader, writer, findings).resolve(reader.types[reader.root], writer.types[writer.root], "$", 0);
}

}  // namespace weir::schemas
