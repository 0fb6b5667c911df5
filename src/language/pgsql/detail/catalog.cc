// pg_catalog and information_schema. A few relations are queries over sys.columns or constants, and the others are
// empty. They report indexes and the primary keys of tables, and no DEDUP KEY, because that is unique only for a time.
//
// The translation leaves out what reads only empty relations, so tools can use syntax and functions there that we lack.
#include "base/number_text.h"
#include "base/reason.h"
#include "pgsql/detail/translator.h"
#include "record/time.h"
#include "record/time_math.h"
#include "record/zone_names.h"

#include <algorithm>

namespace weir::pgsql::detail {
namespace {

// In `from`, $1 is type_table(), $2 `of_columns`, $3 the settings, $4 `activity_table`, $5 zone_table(), $6
// `of_keys` and $7 index_table(). In `columns`, $1 is the database, $2 the user and $3 `shown_default`. A column that
// it does not name is NULL, but in pg_catalog 0 or false if its type has that.
struct Filled {
    std::string_view name;
    std::string_view from;
    std::string_view columns;  // name=SQL, with a ; between two
};

constexpr std::string_view of_columns =
    "(SELECT oid, \"table\" AS rel, kind = 'view' AS is_view, \"column\" AS col, position, not_null, $1 AS typ, "
    "key_position, definition, default_value, "
    "CASE WHEN type GLOB 'DECIMAL([0-9]*' THEN CAST(split_part(substr(type, 9), ',', 1) AS INTEGER) END AS digits, "
    "CASE WHEN type GLOB 'DECIMAL([0-9]*' THEN CAST(rtrim(split_part(type, ' ', 2), ')') AS INTEGER) END AS places "
    "FROM sys.columns) AS r";
// Tools recognise a text constant by the cast after it.
constexpr std::string_view shown_default =
    "CASE WHEN default_value GLOB '''*''' THEN default_value || '::' || column3 ELSE default_value END";
// The oids of relations are below 2^31, so the one of a table's key and its index is free.
constexpr std::string_view of_keys =
    "(SELECT oid, oid + 2147483648 AS key_oid, \"table\" AS rel, \"table\" || '_pkey' AS key_name, count(*) AS parts, "
    "json_group_array(position ORDER BY key_position) AS places, json_group_array(0) AS zeros "
    "FROM sys.columns WHERE key_position IS NOT NULL GROUP BY oid, \"table\") AS k";
// A row for each column of each index, including those of keys.
constexpr std::string_view of_index_parts =
    "(SELECT oid, oid + 2147483648 AS key_oid, \"table\" AS rel, \"table\" || '_pkey' AS key_name, true AS is_primary, "
    "true AS is_unique, key_position AS part, position, \"column\" AS col FROM sys.columns WHERE key_position IS NOT "
    "NULL UNION ALL SELECT c.oid, i.oid, i.relation, i.name, false, i.is_unique, j.key + 1, c.position, c.\"column\" "
    "FROM sys.indexes AS i, json_each(i.columns) AS j, sys.columns AS c WHERE c.\"table\" = i.relation AND "
    "c.\"column\" = j.value) AS p";
constexpr std::string_view of_namespaces =
    "(VALUES (11, 'pg_catalog'), (2200, 'public'), (2201, 'sys'), (2202, 'information_schema'))";

// The catalog has no transactions. Each row claims to come from the newest one, whose number is the present second, so
// a tool that asks only for what has changed reads everything again.
constexpr std::string_view newest_transaction = "(epoch_ms(now()) / 1000)";

constexpr Filled filled_relations[] = {
    {"pg_class", "$2 GROUP BY rel, oid, is_view",
     "oid=oid;relname=rel;relnamespace=2200;reltype=oid;relowner=10;reltuples=-1;relpersistence='p';"
     "relkind=iif(is_view, 'v', 'r');relnatts=count(*);relispopulated=true;relreplident=iif(is_view, 'n', 'd')"},
    {"pg_attribute", "$2 JOIN $1 ON column1 = typ",
     "attrelid=oid;attname=col;atttypid=typ;attstattarget=-1;attlen=column4;attnum=position;attcacheoff=-1;"
     "atttypmod=coalesce(digits * 65536 + places + 4, -1);"
     "attalign='i';attstorage=iif(column4 < 0, 'x', 'p');attcompression='';attnotnull=not_null;"
     "atthasdef=default_value IS NOT NULL;attidentity='';attgenerated='';attislocal=true"},
    {"pg_attrdef", "$2 JOIN $1 ON column1 = typ WHERE default_value IS NOT NULL",
     "oid=(oid + position) % 2147483648;adrelid=oid;adnum=position;adbin=$3"},
    {"pg_namespace", of_namespaces, "oid=column1;nspname=column2;nspowner=10"},
    {"pg_type", "$1",
     "oid=column1;typname=column2;typnamespace=11;typowner=10;typlen=column4;typtype=iif(column5 = 'P', 'p', 'b');"
     "typcategory=column5;typisdefined=true;typdelim=',';typelem=column6;typarray=column7;typinput=column8 || 'in';"
     "typoutput=column8 || 'out';typreceive=column8 || 'recv';typsend=column8 || 'send';typalign='i';"
     "typstorage=iif(column4 < 0, 'x', 'p');typtypmod=-1"},
    {"pg_proc", "$1 GROUP BY column8",
     "oid=column8 || 'recv';proname=column8 || 'recv';pronamespace=11;proowner=10;prokind='f'"},
    {"pg_stat_activity", "$4",
     "datid=16384;datname=\"database\";pid=pid;leader_pid=NULL;usesysid=10;usename=user_name;application_name="
     "application;"
     "client_addr=host;client_port=port;backend_start=started_at;query_start=statement_at;state_change=changed_at;"
     "state=state;backend_xid=NULL;backend_xmin=NULL;query_id=NULL;query=statement;backend_type='client backend'"},
    // pgAdmin hides a database with a lower oid, as one of the system.
    {"pg_database", "(SELECT 1)",
     "oid=16384;datname=$1;datdba=10;encoding=6;datlocprovider='c';datallowconn=true;datconnlimit=-1;datcollate='C';"
     "datctype='C'"},
    {"pg_roles", "(SELECT 1)", "rolname=$2;rolinherit=true;rolcanlogin=true;rolconnlimit=-1;oid=10"},
    {"pg_user", "(SELECT 1)", "usename=$2;usesysid=10"},
    {"pg_settings", "$3",
     "name=column1;setting=column2;context='user';vartype='string';source='default';boot_val=column2;"
     "reset_val=column2"},
    // A zone has daylight saving time if its clock is further ahead now than it is in January or in July.
    {"pg_timezone_names", "$5",
     "name=column1;utc_offset=weir_local(now(), column1) - now();"
     "is_dst=weir_local(now(), column1) - now() > min("
     "weir_local(date_trunc('year', now()), column1) - date_trunc('year', now()), "
     "weir_local(date_trunc('year', now()) + INTERVAL '181 days', column1) - "
     "(date_trunc('year', now()) + INTERVAL '181 days'))"},
    {"pg_tables", "$2 WHERE position = 1 AND NOT is_view", "schemaname='public';tablename=rel;tableowner=$2"},
    {"pg_views", "$2 WHERE position = 1 AND is_view",
     "schemaname='public';viewname=rel;viewowner=$2;definition=definition"},
    {"information_schema.character_sets", "(SELECT 1)",
     "character_set_name='UTF8';character_repertoire='UCS';form_of_use='UTF8';default_collate_catalog=$1"},
    {"information_schema.schemata", of_namespaces, "catalog_name=$1;schema_name=column2;schema_owner=$2"},
    {"information_schema.tables", "$2 WHERE position = 1",
     "table_catalog=$1;table_schema='public';table_name=rel;table_type=iif(is_view, 'VIEW', 'BASE TABLE');"
     "is_insertable_into='NO';is_typed='NO'"},
    {"information_schema.views", "$2 WHERE position = 1 AND is_view",
     "table_catalog=$1;table_schema='public';table_name=rel;view_definition=definition;check_option='NONE';is_"
     "updatable='NO';"
     "is_insertable_into='NO'"},
    {"information_schema.columns", "$2 JOIN $1 ON column1 = typ",
     "table_catalog=$1;table_schema='public';table_name=rel;column_name=col;ordinal_position=position;"
     "column_default=$3;is_nullable=iif(not_null, 'NO', 'YES');data_type=column3;"
     "numeric_precision=CASE typ WHEN 20 THEN 64 WHEN 21 THEN 16 WHEN 23 THEN 32 WHEN 701 THEN 53 ELSE digits END;"
     "numeric_precision_radix=CASE WHEN typ IN (20, 21, 23, 701) THEN 2 WHEN typ = 1700 THEN 10 END;"
     "numeric_scale=CASE WHEN typ IN (20, 21, 23) THEN 0 ELSE places END;"
     "datetime_precision=CASE typ WHEN 1184 THEN 6 END;udt_catalog=$1;udt_schema='pg_catalog';udt_name=column2;"
     "is_self_referencing='NO';is_identity='NO';identity_cycle='NO';is_generated='NEVER';is_updatable='NO'"},
};

// These are filled only for a query that asks for keys. Its pg_class also has their indexes.
constexpr Filled key_relations[] = {
    {"pg_class",
     "(SELECT oid, rel, iif(is_view, 'v', 'r') AS kind, count(*) AS parts, "
     "max(key_position) IS NOT NULL OR rel IN (SELECT relation FROM sys.indexes) AS has_key "
     "FROM $2 GROUP BY rel, oid, is_view UNION ALL SELECT key_oid, key_name, 'i', parts, false FROM $7)",
     "oid=oid;relname=rel;relnamespace=2200;reltype=iif(kind = 'i', 0, oid);relowner=10;relam=iif(kind = 'i', 403, 0);"
     "reltuples=-1;relhasindex=has_key;relpersistence='p';relkind=kind;relnatts=parts;relispopulated=true;"
     "relreplident=iif(kind = 'r', 'd', 'n')"},
    {"pg_am", "(SELECT 1)", "oid=403;amname='btree';amtype='i'"},
    {"pg_indexes", "$7", "schemaname='public';tablename=rel;indexname=key_name;indexdef=definition"},
    {"pg_index", "$7",
     "indexrelid=key_oid;indrelid=oid;indnatts=parts;indnkeyatts=parts;indisunique=is_unique;"
     "indisprimary=is_primary;"
     "indimmediate=true;indisvalid=true;indisready=true;indislive=true;indkey=places;indcollation=zeros;"
     "indclass=zeros;indoption=zeros"},
    {"pg_constraint", "$6",
     "oid=key_oid;conname=key_name;connamespace=2200;contype='p';convalidated=true;conrelid=oid;conindid=key_oid;"
     "confupdtype=' ';confdeltype=' ';confmatchtype=' ';conislocal=true;connoinherit=true;conkey=places"},
    {"information_schema.table_constraints", "$6",
     "constraint_catalog=$1;constraint_schema='public';constraint_name=key_name;table_catalog=$1;"
     "table_schema='public';table_name=rel;constraint_type='PRIMARY KEY';is_deferrable='NO';initially_deferred='NO';"
     "enforced='YES'"},
    {"information_schema.key_column_usage", "$2 WHERE key_position IS NOT NULL",
     "constraint_catalog=$1;constraint_schema='public';constraint_name=rel || '_pkey';table_catalog=$1;"
     "table_schema='public';table_name=rel;column_name=col;ordinal_position=key_position"},
    {"information_schema.constraint_column_usage",
     "(SELECT rel, col FROM $2 WHERE key_position IS NOT NULL ORDER BY rel, key_position)",
     "constraint_catalog=$1;constraint_schema='public';constraint_name=rel || '_pkey';table_catalog=$1;"
     "table_schema='public';table_name=rel;column_name=col"},
};

const Filled* find_filled(std::string_view name, bool shows_keys) {
    const Filled* of_key = std::ranges::find(key_relations, name, &Filled::name);
    if (shows_keys && of_key != std::end(key_relations)) return of_key;
    const Filled* found = std::ranges::find(filled_relations, name, &Filled::name);
    return found == std::end(filled_relations) ? nullptr : found;
}

std::string oid_text(Type type) {
    return std::to_string(static_cast<std::uint32_t>(type));
}

// oid, name, SQL's name, size, category, element, array, and the stem of its functions.
std::string type_table() {
    std::string rows;
    for (const TypeRow& row : all_types()) {
        const bool has_mark =
            has_word("date time timestamp timestamptz interval numeric json jsonb uuid void", row.name);
        const std::string oid = oid_text(row.type), array = std::to_string(row.array);
        rows += fill(
            ",($1,'$2','$3',$4,'$5',0,$6,'$2$7')",
            {oid, row.name, row.sql_name, std::to_string(row.size), {&row.category, 1}, array, has_mark ? "_" : ""});
        if (row.array != 0) rows += fill(",($1,'_$2','ARRAY',-1,'A',$3,0,'array_')", {array, row.name, oid});
    }
    return "(VALUES " + rows.substr(1) + ")";
}

std::string index_table() {
    return fill(
        "(SELECT oid, key_oid, rel, key_name, is_primary, is_unique, count(*) AS parts, json_group_array(position "
        "ORDER "
        "BY part) AS places, json_group_array(0) AS zeros, 'CREATE ' || iif(is_unique, 'UNIQUE ', '') || 'INDEX ' || "
        "$2 "
        "|| ' ON public.' || $3 || ' USING btree (' || string_agg($4, ', ' ORDER BY part) || ')' AS definition FROM $1 "
        "GROUP BY oid, key_oid, rel, key_name, is_primary, is_unique) AS k",
        {of_index_parts, quoted_identifier("key_name"), quoted_identifier("rel"), quoted_identifier("col")});
}

std::string zone_table() {
    std::string rows;
    for (const std::string_view name : record::zone_names(record::sql_zone_table))
        append_all(rows, rows.empty() ? "(" : ",(", syntax::quote_string(name), ")");
    return "(VALUES " + rows + ")";
}

std::string column_type_oid(bool shows_uuids) {
    std::string sql = "CASE iif(type GLOB '*)', split_part(type, '(', 1), type)";
    for (const ColumnType& row : column_types())
        sql += fill(" WHEN '$1' THEN $2", {row.declared, oid_text(row.type)});
    return sql + (shows_uuids ? " ELSE iif(is_uuid, 2950, 25) END" : " ELSE 25 END");
}

const std::string_view* find_catalog_relation(std::string_view name) {
    const std::span<const std::string_view> all = catalog_relations();
    const auto found = std::ranges::find(all, name, [](std::string_view one) { return one.substr(0, one.find(' ')); });
    return found == all.end() ? nullptr : &*found;
}

// What `list` says of a column. Empty: nothing.
std::string_view given_value(std::string_view list, const std::string& column) {
    for (std::size_t at = 0; at < list.size();) {
        const std::string_view entry = list.substr(at, list.find(';', at) - at);
        if (entry.starts_with(column + "=")) return entry.substr(column.size() + 1);
        at += entry.size() + 1;
    }
    return {};
}

}  // namespace

const std::string_view reserved_words =
    "all analyse analyze and any array as asc asymmetric authorization between bigint binary bit boolean both case "
    "cast char character check coalesce collate collation column concurrently constraint create cross "
    "current_catalog current_date current_role current_schema current_time current_timestamp current_user dec "
    "decimal default deferrable desc distinct do else end except exists extract false fetch float for foreign "
    "freeze from full grant greatest group grouping having ilike in initially inner int integer intersect interval "
    "into is isnull join lateral leading least left like limit localtime localtimestamp natural none not notnull "
    "null nullif numeric offset on only or order out outer overlaps placing position precision primary real "
    "references returning right row select session_user similar smallint some substring symmetric table tablesample "
    "then time timestamp to trailing trim true union unique user using values varchar variadic verbose when where "
    "window with";

bool asks_for_keys(const syntax::Tree& tree) {
    return std::ranges::any_of(tree.tokens, [](const syntax::Token& token) {
        return token.is_name() &&
               has_word("pg_index pg_indexes pg_constraint table_constraints key_column_usage constraint_column_usage",
                        syntax::token_value(token));
    });
}

std::string quoted_identifier(std::string_view name) {
    return fill(R"((CASE WHEN $1 ~ '^[a-z_][a-z0-9_]*$' AND instr(' $2 ', ' ' || $1 || ' ') = 0 THEN $1 )"
                R"(ELSE '"' || replace($1, '"', '""') || '"' END))",
                {name, reserved_words});
}

std::string type_name(std::string_view oid) {
    std::string sql = concat("(CASE ", oid, " WHEN 0 THEN '-'");
    for (const TypeRow& row : all_types())
        sql += fill(row.array == 0 ? " WHEN $1 THEN '$2'" : " WHEN $1 THEN '$2' WHEN $3 THEN '$2[]'",
                    {oid_text(row.type), row.sql_name, std::to_string(row.array)});
    return sql + " END)";
}

std::string relation_name(std::string_view oid) {
    return fill("(SELECT $2 FROM sys.columns AS r WHERE r.oid = $1 AND r.position = 1)",
                {oid, quoted_identifier("r.\"table\"")});
}

Value Translator::relation_oid(const Value& name, bool must_exist) {
    std::string sql = name.sql;
    if (name.constant) {
        std::string plain;
        bool is_quoted = false;
        for (const char c : *name.constant) {
            is_quoted = is_quoted != (c == '"');
            if (c != '"' && (c != ' ' || is_quoted)) plain += c;
        }
        if (plain.starts_with("pg_catalog.")) plain.erase(0, plain.find('.') + 1);
        // No row refers to a relation of the catalog, so any number that is its own will do.
        if (const std::string_view* own = find_catalog_relation(plain))
            return made(std::to_string(own - catalog_relations().data() + 1), Type::regclass);
        if (must_exist && find_relation(plain.starts_with("public.") ? plain.substr(7) : plain) == nullptr)
            return fail(name.token, Reason::no_such_table, "relation \"" + plain + "\" does not exist");
        sql = syntax::quote_string(plain);
    }
    return made(fill(R"((SELECT r.oid FROM sys.columns AS r WHERE r.position = 1 AND lower(replace($1, '"', '')) )"
                     R"(IN (lower(r."table"), 'public.' || lower(r."table"))))",
                     {sql}),
                Type::regclass);
}

std::optional<Source> Translator::catalog_source(std::string_view name, const std::string& alias) const {
    const std::string_view* line = find_catalog_relation(name);
    if (line == nullptr) return std::nullopt;
    if (const std::size_t same = line->find('='); same != std::string_view::npos)
        line = find_catalog_relation(line->substr(same + 1));
    const Filled* rows = find_filled(name, shows_keys_);
    // Drivers tell arrays from other types by the name of their receive function. Other queries about functions need
    // much that we lack, so they must find pg_proc empty. A function is its name here, also in the column oid.
    const auto is_receive = [](const syntax::Token& token) {
        return token.is_name() && syntax::token_value(token) == "typreceive";
    };
    const bool is_procs = name == "pg_proc", has_procs = is_procs && std::ranges::any_of(tree_.tokens, is_receive);
    Source out{.is_empty = rows == nullptr || (is_procs && !has_procs)};
    const std::string database = syntax::quote_string(session_.database), user = syntax::quote_string(session_.user);
    for (std::string_view columns = line->substr(line->find(' ') + 1); !columns.empty();) {
        const std::string_view entry = types::take_word(columns);
        const std::string column(entry.substr(0, entry.find(':')));
        Type type = column == entry ? Type::text : Type{leading_number<std::uint32_t>(entry.substr(column.size() + 1))};
        if (has_procs && column == "oid") type = Type::regproc;
        std::string_view value = out.is_empty ? "" : given_value(rows->columns, column);
        if (value.empty() && name.starts_with("pg_") && (type == Type::boolean || is_integer(type)))
            value = type == Type::boolean ? "false" : "0";
        const std::string printed = concat("c", out.fields.size());
        out.fields.push_back({"", column, value.empty() ? absent(type) : made(alias + "." + printed, type)});
        out.fields.back().value.starts_at_zero = name == "pg_index";
        if (!value.empty())
            out.sql += concat(out.sql.empty() ? "(SELECT " : ", ", fill(value, {database, user, shown_default}), " AS ",
                              printed);
    }
    if (name.starts_with("pg_"))
        out.fields.push_back({"", "xmin", made(std::string(newest_transaction), Type::int8), false, true});
    if (out.is_empty) return out;
    std::string settings;
    for (const auto& [key, value] : session_.settings)
        settings += concat(", (", syntax::quote_string(key), ", ", syntax::quote_string(value), ")");
    out.sql +=
        " FROM " +
        fill(rows->from, {type_table(), fill(of_columns, {column_type_oid(is_on("weir.uuid"))}),
                          "(VALUES " + (settings.empty() ? "(NULL, NULL)" : settings.substr(2)) + ")", activity_table,
                          name == "pg_timezone_names" ? zone_table() : "", of_keys, shows_keys_ ? index_table() : ""}) +
        ")";
    return out;
}

// PostgreSQL has a function behind some of its views.
std::optional<Source> Translator::catalog_function_source(std::string_view name, const std::string& alias) const {
    if (name == "pg_show_all_settings") return catalog_source("pg_settings", alias);
    return name.starts_with("pg_") ? catalog_source(name, alias) : std::nullopt;
}

std::optional<Value> Translator::catalog_call(const Expr& expr, const Values& args) {
    const std::string& name = expr.text;
    if (args.empty() && name == "txid_current") return made(std::string(newest_transaction), Type::int8);
    if (args.empty() && name == "pg_is_wal_replay_paused") return made("false", Type::boolean);
    if (args.empty() && (name == "pg_postmaster_start_time" || name == "pg_conf_load_time"))
        return literal(record::format_rfc3339(session_.server_started_at_ms), Type::timestamptz, expr.token);
    if (name == "translate" && args.size() == 3) return translated_letters(expr, args);
    if (name == "pg_get_viewdef" && !args.empty()) {
        const Value view = category_of(args[0].type) == 'N' ? args[0] : convert(args[0], Type::regclass);
        return made(fill("(SELECT r.definition FROM sys.columns AS r WHERE r.oid = $1 AND r.position = 1)", {view.sql}),
                    Type::text);
    }
    if (name == "pg_get_expr" && !args.empty() && args[0].type == Type::text && !args[0].is_absent) return args[0];
    // With a column's number, it gives only that column's name. The number 0 asks for the whole definition.
    if (name == "pg_get_indexdef" && args.size() == 3 && args[1].constant != "0" && !args[0].is_absent)
        return made(fill("(SELECT $3 FROM $4 WHERE p.key_oid = $1 AND p.part = $2)",
                         {args[0].sql, args[1].sql, quoted_identifier("p.col"), of_index_parts}),
                    Type::text);
    if (name == "pg_get_indexdef" && !args.empty() && !args[0].is_absent && category_of(args[0].type) == 'N')
        return made(fill("(SELECT k.definition FROM $2 WHERE k.key_oid = $1)", {args[0].sql, index_table()}),
                    Type::text);
    if (args.size() != 1) return std::nullopt;
    if (name == "age" && is_integer(args[0].type))
        return made(fill("($1 - $2)", {newest_transaction, args[0].sql}), Type::int8);
    if (name == "pg_cancel_backend" || name == "pg_terminate_backend") return signal(expr, args[0]);
    return std::nullopt;
}

// Tools map the catalog's codes with translate(). Each letter is replaced in turn, so none may be replaced twice.
Value Translator::translated_letters(const Expr& expr, const Values& args) {
    std::string sql = coerce(args[0], Type::text).sql, produced;
    const Value from = coerce(args[1], Type::text), to = coerce(args[2], Type::text);
    if (!has_constant(from) || !has_constant(to)) return made("NULL", Type::text);
    const std::string old_letters = from.constant.value_or(""), new_letters = to.constant.value_or("");
    bool is_supported = old_letters.size() <= 16 &&
                        std::ranges::all_of(old_letters + new_letters, [](char c) { return (c & 0x80) == 0; });
    for (std::size_t i = 0; i < old_letters.size() && is_supported; ++i) {
        const std::string was = old_letters.substr(i, 1), now = i < new_letters.size() ? new_letters.substr(i, 1) : "";
        if (was == now || old_letters.find(was) < i) continue;
        is_supported = produced.find(was) == std::string::npos;
        produced += now;
        sql = fill("replace($1, $2, $3)", {sql, syntax::quote_string(was), syntax::quote_string(now)});
    }
    if (is_supported) return made(sql, Type::text);
    return lack(expr.token, "0A000",
                "translate() is supported for up to 16 ASCII characters, if no replacement is itself replaced");
}

Value Translator::signal(const Expr& expr, const Value& pid) {
    if (root_ != nullptr && root_->selects.size() == 1) {
        const auto& items = root_->selects[0]->items;
        for (std::size_t i = 0; i < items.size() && items[i].value != nullptr; ++i) {
            if (&items[i].value->bare() != &expr) continue;
            signals_.push_back({i, expr.text == "pg_terminate_backend"});
            return made(coerce(pid, Type::int4).sql, Type::boolean);
        }
    }
    return fail(expr.token, "0A000", expr.text + "() is supported only as a whole column of the result, before any *");
}

}  // namespace weir::pgsql::detail
