#include "flow/sql_row.h"

#include "base/concat.h"
#include "flow/table_item.h"
#include "flow/terms.h"

#include <bit>
#include <cmath>
#include <cstdint>
#include <utility>

namespace weir::apply {
namespace {

// Stored rows rely on what it returns, so that must never change.
TableCell cell_of_value(const record::Column& column, const store::Value& value, std::string& scratch) {
    if (value.type == store::ValueType::null) return {};
    if (!column.is_untyped) {
        if (record::is_sliced(column.type)) return {true, 0, value.text};
        return {true,
                column.type == record::ColumnType::real ? std::bit_cast<std::int64_t>(value.real) : value.integer};
    }
    if (value.type == store::ValueType::real) return {};
    if (value.text.starts_with('{') || value.text.starts_with('[')) return {true, 0, value.text};
    scratch.clear();
    if (value.type == store::ValueType::integer)
        append_all(scratch, value.integer);
    else
        append_all(scratch, '"', value.text, '"');
    return {true, 0, scratch};
}

bool survives_sql(const record::Column& column, const TableCell& cell, const store::Value& value) {
    if (!cell.is_present) return true;
    if (column.is_untyped) {
        std::string scratch;
        const TableCell again = cell_of_value(column, value, scratch);
        return again.is_present && again.text == cell.text;
    }
    return column.type != record::ColumnType::real ||
           !(std::isnan(value.real) || (value.real == 0 && cell.number != 0));
}

}  // namespace

Status SqlRow::read_cells(const record::Stream& table, std::string_view cells) {
    const std::size_t width = table.schema.columns.size() - 1;
    values.resize(width);
    texts.resize(width);
    WireReader in(cells);
    for (std::size_t c = 0; c < width; ++c) {
        const record::Column& column = table.schema.columns[c];
        const TableCell cell = read_table_cell(in, column);
        values[c] = cell.is_present ? cell_value(column, cell.number, cell.text, texts[c]) : store::Value();
    }
    return in.ok() ? Status() : malformed_row();
}

Status SqlRow::read_item(const record::Stream& table, const RowLayout& layout, std::string_view item) {
    TRY(read_cells(table, cells_of(item)));
    extra = item.substr(1, goes_by_time(table) ? item_head_bytes - 1 : 0);
    WireWriter out(extra);
    WireReader in(cells_of(item));
    for (std::size_t c = 0; c < values.size(); ++c) {
        const record::Column& column = table.schema.columns[c];
        const TableCell cell = read_table_cell(in, column);
        if (survives_sql(column, cell, values[c])) continue;
        out.u16(static_cast<std::uint16_t>(layout.places[c]));
        write_table_cell(out, column, cell);
    }
    values.resize(layout.fields.size());
    for (std::size_t c = layout.places.size(); c-- > 0 && layout.places[c] != c;)
        values[layout.places[c]] = std::exchange(values[c], {});
    if (!extra.empty()) values[layout.extra_place] = store::Value::of_blob(extra);
    return {};
}

Status item_of_row(const record::Stream& table, const RowLayout& layout, const store::Statement& row,
                   std::string& item) {
    WireReader extra(row.column(static_cast<int>(layout.extra_place) + 1).text);
    item.assign(1, row_item);
    if (goes_by_time(table)) item += extra.take(item_head_bytes - 1);
    item.resize(item_head_bytes);
    WireWriter out(item);
    std::string scratch;
    const auto next_in_extra = [&extra] { return extra.at_end() ? SIZE_MAX : std::size_t{extra.u16()}; };
    std::size_t in_extra = next_in_extra();
    for (std::size_t place = 0, c = 0; place < layout.fields.size(); ++place) {
        if (layout.fields[place].is_column()) {
            const record::Column& column = table.schema.columns[c++];
            write_table_cell(out, column,
                             place == in_extra
                                 ? read_table_cell(extra, column)
                                 : cell_of_value(column, row.column(static_cast<int>(place) + 1), scratch));
        } else if (place == in_extra && extra.u8() != 0) {  // of a dropped column, which was a REAL or had no type
            (void)(layout.fields[place].type.empty() ? extra.bytes() : extra.take(sizeof(double)));
        }
        if (place == in_extra) in_extra = next_in_extra();
    }
    return extra.ok() && in_extra == SIZE_MAX ? Status() : malformed_row();
}

}  // namespace weir::apply
