#include "store/detail/known_members.h"

#include "base/ascii.h"
#include "base/check.h"
#include "record/json_look_up.h"
#include "syntax/parser.h"

#include <algorithm>
#include <bit>
#include <numeric>

namespace weir::store::detail {
namespace {

// Returns the names on the way to the member that `->>` reads with this operand. Empty: it may read something else.
std::vector<std::string> member_path_of(const std::string& operand) {
    if (!operand.starts_with('$')) {
        if (operand.empty() || is_digits(operand) || operand.find_first_of(".[") != std::string::npos) return {};
        return {operand};
    }
    std::vector<std::string> path;
    for (const record::JsonStep& step : record::parse_sql_path(operand).value_or(std::vector<record::JsonStep>())) {
        if (step.kind != record::JsonStep::Kind::member || step.name.empty()) return {};
        path.push_back(step.name);
    }
    return path;
}

bool names(const syntax::Expr& expr, const record::Column& column) {
    return expr.kind == syntax::Kind::column && lower_ascii(expr.path.back().text) == lower_ascii(column.name);
}

bool reads_member_of(const syntax::Expr& expr, const record::Column& column) {
    return expr.is(syntax::Op::member_value) && names(*expr.args[0], column) &&
           expr.args[1]->kind == syntax::Kind::string;
}

// Skips what returns a number or NULL as it is.
const syntax::Expr* within_number_casts(const syntax::Expr* expr) {
    while (expr->kind == syntax::Kind::parentheses ||
           (expr->kind == syntax::Kind::call && expr->args.size() == 1 &&
            (expr->text == "weir_number" || expr->text == "weir_json_number")))
        expr = expr->args[0];
    return expr;
}

Value value_in(const record::MemberValues::Cell& cell) {
    using Kind = record::MemberValues::Kind;
    if (cell.kind == Kind::integer) return Value::of(cell.number);
    if (cell.kind == Kind::real) return Value::of(std::bit_cast<double>(cell.number));
    return cell.kind == Kind::text ? Value::of(cell.text) : Value::null();
}

// Returns how often the expression reads a member of the column.
std::size_t add_members_of(const record::Column& column, const syntax::Tree& tree, KnownMembers& known) {
    std::size_t reads = 0;
    for (const syntax::Expr& expr : tree.exprs) {
        if (!reads_member_of(expr, column)) continue;
        const syntax::Expr& operand = *expr.args[1];
        std::vector<std::string> path = member_path_of(operand.text);
        if (path.empty()) continue;
        ++reads;
        if (std::ranges::count(known.members, operand.text, &KnownMembers::Member::operand) == 0)
            known.members.push_back({operand.text, std::move(path)});
    }
    return reads;
}

}  // namespace

void KnownMembers::use(const record::ColumnBatch& batch, std::size_t column) {
    has_values = batch.columns.member && column < batch.columns.size() && !members.empty();
    for (std::size_t m = 0; has_values && m < members.size(); ++m) {
        members[m].values = batch.columns.member(column, members[m].path);
        has_values = members[m].values != nullptr;
    }
}

Value KnownMembers::value(std::string_view operand) const {
    const auto member = std::ranges::find(members, operand, &Member::operand);
    CHECK(member != members.end());
    return value_in(member->values->rows[row]);
}

std::vector<KnownMembers> find_known_members(std::span<const record::Column> columns,
                                             std::span<const std::string> expressions,
                                             std::span<const std::size_t> reads) {
    std::vector<KnownMembers> known(columns.size());
    std::vector<std::size_t> member_reads(columns.size());
    for (const std::string& sql : expressions) {
        const auto parsed = syntax::read_expression(sql, syntax::Grammar::sqlite);
        for (std::size_t c = 0; parsed && c < columns.size(); ++c)
            if (reads[c] > 0 && columns[c].type == record::ColumnType::json)
                member_reads[c] += add_members_of(columns[c], parsed.value().tree, known[c]);
    }
    for (std::size_t c = 0; c < columns.size(); ++c) {
        if (columns[c].is_untyped || member_reads[c] != reads[c]) known[c].members.clear();
        if (columns[c].is_untyped && reads[c] > 0) known[c].members.emplace_back();
    }
    return known;
}

MemberTerm::MemberTerm(std::span<const record::Column> columns, const std::string& sql, std::size_t reads,
                       const std::vector<KnownMembers>& known) {
    constexpr std::size_t members_max = 4;  // their codes have 64 bits together
    const auto parsed = syntax::read_expression(sql, syntax::Grammar::sqlite);
    if (!parsed) return;
    const syntax::Expr* const inner = within_number_casts(parsed.value().root);
    std::size_t member_reads = 0;
    for (const syntax::Expr& expr : parsed.value().tree.exprs) {
        for (std::size_t c = 0; c < columns.size(); ++c) {
            const bool is_untyped = columns[c].is_untyped;
            if (known[c].members.empty() || !(is_untyped ? names(expr, columns[c]) : reads_member_of(expr, columns[c])))
                continue;
            const auto member = std::ranges::find(known[c].members, is_untyped ? "" : expr.args[1]->text,
                                                  &KnownMembers::Member::operand);
            if (member == known[c].members.end()) continue;
            ++member_reads;
            keeps_numbers_ = keeps_numbers_ || &expr == inner;
            const std::pair found(&known[c], &*member);
            if (std::ranges::count(members_, found) == 0) members_.push_back(found);
        }
    }
    if (member_reads != reads || members_.size() > members_max) members_.clear();
}

void MemberTerm::choose(std::span<const std::uint32_t> rows, std::vector<std::uint32_t>& distinct,
                        std::vector<std::uint32_t>& places) const {
    places.resize(rows.size());
    if (members_.empty() || !std::ranges::all_of(members_, [](const auto& one) { return one.first->has_values; })) {
        distinct.assign(rows.begin(), rows.end());
        std::iota(places.begin(), places.end(), 0);
        return;
    }
    // A combination that has lost its slot is only evaluated again.
    struct Slot {
        std::uint64_t codes = 0;
        std::uint32_t place = is_given;
    };
    std::vector<Slot> slots(std::bit_ceil(rows.size()));
    distinct.clear();
    const auto& first = members_[0].second->values->rows;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const std::uint32_t row = rows[i];
        if (keeps_numbers_ && first[row].kind != record::MemberValues::Kind::text) {
            places[i] = is_given;
            continue;
        }
        std::uint64_t codes = first[row].code, hash = codes;
        for (std::size_t m = 1; m < members_.size(); ++m) {
            const std::uint16_t code = members_[m].second->values->rows[row].code;
            codes = codes << 16 | code;
            hash = hash * 61 + code;
        }
        Slot& slot = slots[hash & (slots.size() - 1)];
        if (slot.place == is_given || slot.codes != codes) {
            slot = {codes, static_cast<std::uint32_t>(distinct.size())};
            distinct.push_back(row);
        }
        places[i] = slot.place;
    }
}

Value MemberTerm::given(std::uint32_t row) const {
    return value_in(members_[0].second->values->rows[row]);
}

}  // namespace weir::store::detail
