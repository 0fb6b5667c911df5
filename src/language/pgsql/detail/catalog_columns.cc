// The relations of PostgreSQL 15's pg_catalog and information_schema with their columns, as its pg_attribute lists
// them. Behind a colon is the oid of the type. A column without one is text, and so is one of a type that we lack.
// After an = stands another relation, which has the same columns.
#include "pgsql/detail/translator.h"

namespace weir::pgsql::detail {
namespace {

// NOLINTBEGIN(bugprone-suspicious-missing-comma): a relation with many columns takes several lines
constexpr std::string_view relation_lines[] = {
    "information_schema.administrable_role_authorizations grantee:19 role_name:19 is_grantable:1043",
    "information_schema.applicable_roles grantee:19 role_name:19 is_grantable:1043",
    "information_schema.attributes udt_catalog:19 udt_schema:19 udt_name:19 attribute_name:19 ordinal_position:23 "
    "attribute_default:1043 is_nullable:1043 data_type:1043 character_maximum_length:23 character_octet_length:23 "
    "character_set_catalog:19 character_set_schema:19 character_set_name:19 collation_catalog:19 collation_schema:19 "
    "collation_name:19 numeric_precision:23 numeric_precision_radix:23 numeric_scale:23 datetime_precision:23 "
    "interval_type:1043 interval_precision:23 attribute_udt_catalog:19 attribute_udt_schema:19 attribute_udt_name:19 "
    "scope_catalog:19 scope_schema:19 scope_name:19 maximum_cardinality:23 dtd_identifier:19 "
    "is_derived_reference_attribute:1043",
    "information_schema.character_sets character_set_catalog:19 character_set_schema:19 character_set_name:19 "
    "character_repertoire:19 form_of_use:19 default_collate_catalog:19 default_collate_schema:19 "
    "default_collate_name:19",
    "information_schema.check_constraint_routine_usage constraint_catalog:19 constraint_schema:19 constraint_name:19 "
    "specific_catalog:19 specific_schema:19 specific_name:19",
    "information_schema.check_constraints constraint_catalog:19 constraint_schema:19 constraint_name:19 "
    "check_clause:1043",
    "information_schema.collation_character_set_applicability collation_catalog:19 collation_schema:19 "
    "collation_name:19 character_set_catalog:19 character_set_schema:19 character_set_name:19",
    "information_schema.collations collation_catalog:19 collation_schema:19 collation_name:19 pad_attribute:1043",
    "information_schema.column_column_usage table_catalog:19 table_schema:19 table_name:19 column_name:19 "
    "dependent_column:19",
    "information_schema.column_domain_usage domain_catalog:19 domain_schema:19 domain_name:19 table_catalog:19 "
    "table_schema:19 table_name:19 column_name:19",
    "information_schema.column_options table_catalog:19 table_schema:19 table_name:19 column_name:19 option_name:19 "
    "option_value:1043",
    "information_schema.column_privileges grantor:19 grantee:19 table_catalog:19 table_schema:19 table_name:19 "
    "column_name:19 privilege_type:1043 is_grantable:1043",
    "information_schema.column_udt_usage udt_catalog:19 udt_schema:19 udt_name:19 table_catalog:19 table_schema:19 "
    "table_name:19 column_name:19",
    "information_schema.columns table_catalog:19 table_schema:19 table_name:19 column_name:19 ordinal_position:23 "
    "column_default:1043 is_nullable:1043 data_type:1043 character_maximum_length:23 character_octet_length:23 "
    "numeric_precision:23 numeric_precision_radix:23 numeric_scale:23 datetime_precision:23 interval_type:1043 "
    "interval_precision:23 character_set_catalog:19 character_set_schema:19 character_set_name:19 "
    "collation_catalog:19 collation_schema:19 collation_name:19 domain_catalog:19 domain_schema:19 domain_name:19 "
    "udt_catalog:19 udt_schema:19 udt_name:19 scope_catalog:19 scope_schema:19 scope_name:19 maximum_cardinality:23 "
    "dtd_identifier:19 is_self_referencing:1043 is_identity:1043 identity_generation:1043 identity_start:1043 "
    "identity_increment:1043 identity_maximum:1043 identity_minimum:1043 identity_cycle:1043 is_generated:1043 "
    "generation_expression:1043 is_updatable:1043",
    "information_schema.constraint_column_usage table_catalog:19 table_schema:19 table_name:19 column_name:19 "
    "constraint_catalog:19 constraint_schema:19 constraint_name:19",
    "information_schema.constraint_table_usage table_catalog:19 table_schema:19 table_name:19 constraint_catalog:19 "
    "constraint_schema:19 constraint_name:19",
    "information_schema.data_type_privileges object_catalog:19 object_schema:19 object_name:19 object_type:1043 "
    "dtd_identifier:19",
    "information_schema.domain_constraints constraint_catalog:19 constraint_schema:19 constraint_name:19 "
    "domain_catalog:19 domain_schema:19 domain_name:19 is_deferrable:1043 initially_deferred:1043",
    "information_schema.domain_udt_usage udt_catalog:19 udt_schema:19 udt_name:19 domain_catalog:19 domain_schema:19 "
    "domain_name:19",
    "information_schema.domains domain_catalog:19 domain_schema:19 domain_name:19 data_type:1043 "
    "character_maximum_length:23 character_octet_length:23 character_set_catalog:19 character_set_schema:19 "
    "character_set_name:19 collation_catalog:19 collation_schema:19 collation_name:19 numeric_precision:23 "
    "numeric_precision_radix:23 numeric_scale:23 datetime_precision:23 interval_type:1043 interval_precision:23 "
    "domain_default:1043 udt_catalog:19 udt_schema:19 udt_name:19 scope_catalog:19 scope_schema:19 scope_name:19 "
    "maximum_cardinality:23 dtd_identifier:19",
    "information_schema.element_types object_catalog:19 object_schema:19 object_name:19 object_type:1043 "
    "collection_type_identifier:19 data_type:1043 character_maximum_length:23 character_octet_length:23 "
    "character_set_catalog:19 character_set_schema:19 character_set_name:19 collation_catalog:19 collation_schema:19 "
    "collation_name:19 numeric_precision:23 numeric_precision_radix:23 numeric_scale:23 datetime_precision:23 "
    "interval_type:1043 interval_precision:23 domain_default:1043 udt_catalog:19 udt_schema:19 udt_name:19 "
    "scope_catalog:19 scope_schema:19 scope_name:19 maximum_cardinality:23 dtd_identifier:19",
    "information_schema.enabled_roles role_name:19",
    "information_schema.foreign_data_wrapper_options foreign_data_wrapper_catalog:19 foreign_data_wrapper_name:19 "
    "option_name:19 option_value:1043",
    "information_schema.foreign_data_wrappers foreign_data_wrapper_catalog:19 foreign_data_wrapper_name:19 "
    "authorization_identifier:19 library_name:1043 foreign_data_wrapper_language:1043",
    "information_schema.foreign_server_options foreign_server_catalog:19 foreign_server_name:19 option_name:19 "
    "option_value:1043",
    "information_schema.foreign_servers foreign_server_catalog:19 foreign_server_name:19 "
    "foreign_data_wrapper_catalog:19 foreign_data_wrapper_name:19 foreign_server_type:1043 "
    "foreign_server_version:1043 authorization_identifier:19",
    "information_schema.foreign_table_options foreign_table_catalog:19 foreign_table_schema:19 foreign_table_name:19 "
    "option_name:19 option_value:1043",
    "information_schema.foreign_tables foreign_table_catalog:19 foreign_table_schema:19 foreign_table_name:19 "
    "foreign_server_catalog:19 foreign_server_name:19",
    "information_schema.information_schema_catalog_name catalog_name:19",
    "information_schema.key_column_usage constraint_catalog:19 constraint_schema:19 constraint_name:19 "
    "table_catalog:19 table_schema:19 table_name:19 column_name:19 ordinal_position:23 "
    "position_in_unique_constraint:23",
    "information_schema.parameters specific_catalog:19 specific_schema:19 specific_name:19 ordinal_position:23 "
    "parameter_mode:1043 is_result:1043 as_locator:1043 parameter_name:19 data_type:1043 character_maximum_length:23 "
    "character_octet_length:23 character_set_catalog:19 character_set_schema:19 character_set_name:19 "
    "collation_catalog:19 collation_schema:19 collation_name:19 numeric_precision:23 numeric_precision_radix:23 "
    "numeric_scale:23 datetime_precision:23 interval_type:1043 interval_precision:23 udt_catalog:19 udt_schema:19 "
    "udt_name:19 scope_catalog:19 scope_schema:19 scope_name:19 maximum_cardinality:23 dtd_identifier:19 "
    "parameter_default:1043",
    "information_schema.referential_constraints constraint_catalog:19 constraint_schema:19 constraint_name:19 "
    "unique_constraint_catalog:19 unique_constraint_schema:19 unique_constraint_name:19 match_option:1043 "
    "update_rule:1043 delete_rule:1043",
    "information_schema.role_column_grants =information_schema.column_privileges",
    "information_schema.role_routine_grants grantor:19 grantee:19 specific_catalog:19 specific_schema:19 "
    "specific_name:19 routine_catalog:19 routine_schema:19 routine_name:19 privilege_type:1043 is_grantable:1043",
    "information_schema.role_table_grants grantor:19 grantee:19 table_catalog:19 table_schema:19 table_name:19 "
    "privilege_type:1043 is_grantable:1043 with_hierarchy:1043",
    "information_schema.role_udt_grants grantor:19 grantee:19 udt_catalog:19 udt_schema:19 udt_name:19 "
    "privilege_type:1043 is_grantable:1043",
    "information_schema.role_usage_grants grantor:19 grantee:19 object_catalog:19 object_schema:19 object_name:19 "
    "object_type:1043 privilege_type:1043 is_grantable:1043",
    "information_schema.routine_column_usage specific_catalog:19 specific_schema:19 specific_name:19 "
    "routine_catalog:19 routine_schema:19 routine_name:19 table_catalog:19 table_schema:19 table_name:19 "
    "column_name:19",
    "information_schema.routine_privileges =information_schema.role_routine_grants",
    "information_schema.routine_routine_usage specific_catalog:19 specific_schema:19 specific_name:19 "
    "routine_catalog:19 routine_schema:19 routine_name:19",
    "information_schema.routine_sequence_usage specific_catalog:19 specific_schema:19 specific_name:19 "
    "routine_catalog:19 routine_schema:19 routine_name:19 sequence_catalog:19 sequence_schema:19 sequence_name:19",
    "information_schema.routine_table_usage specific_catalog:19 specific_schema:19 specific_name:19 "
    "routine_catalog:19 routine_schema:19 routine_name:19 table_catalog:19 table_schema:19 table_name:19",
    "information_schema.routines specific_catalog:19 specific_schema:19 specific_name:19 routine_catalog:19 "
    "routine_schema:19 routine_name:19 routine_type:1043 module_catalog:19 module_schema:19 module_name:19 "
    "udt_catalog:19 udt_schema:19 udt_name:19 data_type:1043 character_maximum_length:23 character_octet_length:23 "
    "character_set_catalog:19 character_set_schema:19 character_set_name:19 collation_catalog:19 collation_schema:19 "
    "collation_name:19 numeric_precision:23 numeric_precision_radix:23 numeric_scale:23 datetime_precision:23 "
    "interval_type:1043 interval_precision:23 type_udt_catalog:19 type_udt_schema:19 type_udt_name:19 "
    "scope_catalog:19 scope_schema:19 scope_name:19 maximum_cardinality:23 dtd_identifier:19 routine_body:1043 "
    "routine_definition:1043 external_name:1043 external_language:1043 parameter_style:1043 is_deterministic:1043 "
    "sql_data_access:1043 is_null_call:1043 sql_path:1043 schema_level_routine:1043 max_dynamic_result_sets:23 "
    "is_user_defined_cast:1043 is_implicitly_invocable:1043 security_type:1043 to_sql_specific_catalog:19 "
    "to_sql_specific_schema:19 to_sql_specific_name:19 as_locator:1043 created:1184 last_altered:1184 "
    "new_savepoint_level:1043 is_udt_dependent:1043 result_cast_from_data_type:1043 result_cast_as_locator:1043 "
    "result_cast_char_max_length:23 result_cast_char_octet_length:23 result_cast_char_set_catalog:19 "
    "result_cast_char_set_schema:19 result_cast_char_set_name:19 result_cast_collation_catalog:19 "
    "result_cast_collation_schema:19 result_cast_collation_name:19 result_cast_numeric_precision:23 "
    "result_cast_numeric_precision_radix:23 result_cast_numeric_scale:23 result_cast_datetime_precision:23 "
    "result_cast_interval_type:1043 result_cast_interval_precision:23 result_cast_type_udt_catalog:19 "
    "result_cast_type_udt_schema:19 result_cast_type_udt_name:19 result_cast_scope_catalog:19 "
    "result_cast_scope_schema:19 result_cast_scope_name:19 result_cast_maximum_cardinality:23 "
    "result_cast_dtd_identifier:19",
    "information_schema.schemata catalog_name:19 schema_name:19 schema_owner:19 default_character_set_catalog:19 "
    "default_character_set_schema:19 default_character_set_name:19 sql_path:1043",
    "information_schema.sequences sequence_catalog:19 sequence_schema:19 sequence_name:19 data_type:1043 "
    "numeric_precision:23 numeric_precision_radix:23 numeric_scale:23 start_value:1043 minimum_value:1043 "
    "maximum_value:1043 increment:1043 cycle_option:1043",
    "information_schema.sql_features feature_id:1043 feature_name:1043 sub_feature_id:1043 sub_feature_name:1043 "
    "is_supported:1043 is_verified_by:1043 comments:1043",
    "information_schema.sql_implementation_info implementation_info_id:1043 implementation_info_name:1043 "
    "integer_value:23 character_value:1043 comments:1043",
    "information_schema.sql_parts feature_id:1043 feature_name:1043 is_supported:1043 is_verified_by:1043 "
    "comments:1043",
    "information_schema.sql_sizing sizing_id:23 sizing_name:1043 supported_value:23 comments:1043",
    "information_schema.table_constraints constraint_catalog:19 constraint_schema:19 constraint_name:19 "
    "table_catalog:19 table_schema:19 table_name:19 constraint_type:1043 is_deferrable:1043 initially_deferred:1043 "
    "enforced:1043 nulls_distinct:1043",
    "information_schema.table_privileges =information_schema.role_table_grants",
    "information_schema.tables table_catalog:19 table_schema:19 table_name:19 table_type:1043 "
    "self_referencing_column_name:19 reference_generation:1043 user_defined_type_catalog:19 "
    "user_defined_type_schema:19 user_defined_type_name:19 is_insertable_into:1043 is_typed:1043 commit_action:1043",
    "information_schema.transforms udt_catalog:19 udt_schema:19 udt_name:19 specific_catalog:19 specific_schema:19 "
    "specific_name:19 group_name:19 transform_type:1043",
    "information_schema.triggered_update_columns trigger_catalog:19 trigger_schema:19 trigger_name:19 "
    "event_object_catalog:19 event_object_schema:19 event_object_table:19 event_object_column:19",
    "information_schema.triggers trigger_catalog:19 trigger_schema:19 trigger_name:19 event_manipulation:1043 "
    "event_object_catalog:19 event_object_schema:19 event_object_table:19 action_order:23 action_condition:1043 "
    "action_statement:1043 action_orientation:1043 action_timing:1043 action_reference_old_table:19 "
    "action_reference_new_table:19 action_reference_old_row:19 action_reference_new_row:19 created:1184",
    "information_schema.udt_privileges =information_schema.role_udt_grants",
    "information_schema.usage_privileges =information_schema.role_usage_grants",
    "information_schema.user_defined_types user_defined_type_catalog:19 user_defined_type_schema:19 "
    "user_defined_type_name:19 user_defined_type_category:1043 is_instantiable:1043 is_final:1043 ordering_form:1043 "
    "ordering_category:1043 ordering_routine_catalog:19 ordering_routine_schema:19 ordering_routine_name:19 "
    "reference_type:1043 data_type:1043 character_maximum_length:23 character_octet_length:23 "
    "character_set_catalog:19 character_set_schema:19 character_set_name:19 collation_catalog:19 collation_schema:19 "
    "collation_name:19 numeric_precision:23 numeric_precision_radix:23 numeric_scale:23 datetime_precision:23 "
    "interval_type:1043 interval_precision:23 source_dtd_identifier:19 ref_dtd_identifier:19",
    "information_schema.user_mapping_options authorization_identifier:19 foreign_server_catalog:19 "
    "foreign_server_name:19 option_name:19 option_value:1043",
    "information_schema.user_mappings authorization_identifier:19 foreign_server_catalog:19 foreign_server_name:19",
    "information_schema.view_column_usage view_catalog:19 view_schema:19 view_name:19 table_catalog:19 "
    "table_schema:19 table_name:19 column_name:19",
    "information_schema.view_routine_usage table_catalog:19 table_schema:19 table_name:19 specific_catalog:19 "
    "specific_schema:19 specific_name:19",
    "information_schema.view_table_usage view_catalog:19 view_schema:19 view_name:19 table_catalog:19 table_schema:19 "
    "table_name:19",
    "information_schema.views table_catalog:19 table_schema:19 table_name:19 view_definition:1043 check_option:1043 "
    "is_updatable:1043 is_insertable_into:1043 is_trigger_updatable:1043 is_trigger_deletable:1043 "
    "is_trigger_insertable_into:1043",
    "pg_aggregate aggfnoid:24 aggkind:18 aggnumdirectargs:21 aggtransfn:24 aggfinalfn:24 aggcombinefn:24 "
    "aggserialfn:24 aggdeserialfn:24 aggmtransfn:24 aggminvtransfn:24 aggmfinalfn:24 aggfinalextra:16 "
    "aggmfinalextra:16 aggfinalmodify:18 aggmfinalmodify:18 aggsortop:26 aggtranstype:26 aggtransspace:23 "
    "aggmtranstype:26 aggmtransspace:23 agginitval aggminitval",
    "pg_am oid:26 amname:19 amhandler:24 amtype:18",
    "pg_amop oid:26 amopfamily:26 amoplefttype:26 amoprighttype:26 amopstrategy:21 amoppurpose:18 amopopr:26 "
    "amopmethod:26 amopsortfamily:26",
    "pg_amproc oid:26 amprocfamily:26 amproclefttype:26 amprocrighttype:26 amprocnum:21 amproc:24",
    "pg_attrdef oid:26 adrelid:26 adnum:21 adbin",
    "pg_attribute attrelid:26 attname:19 atttypid:26 attstattarget:23 attlen:21 attnum:21 attndims:23 attcacheoff:23 "
    "atttypmod:23 attbyval:16 attalign:18 attstorage:18 attcompression:18 attnotnull:16 atthasdef:16 atthasmissing:16 "
    "attidentity:18 attgenerated:18 attisdropped:16 attislocal:16 attinhcount:23 attcollation:26 attacl:1009 "
    "attoptions:1009 attfdwoptions:1009 attmissingval:1009",
    "pg_auth_members roleid:26 member:26 grantor:26 admin_option:16",
    "pg_authid oid:26 rolname:19 rolsuper:16 rolinherit:16 rolcreaterole:16 rolcreatedb:16 rolcanlogin:16 "
    "rolreplication:16 rolbypassrls:16 rolconnlimit:23 rolpassword rolvaliduntil:1184",
    "pg_available_extension_versions name:19 version installed:16 superuser:16 trusted:16 relocatable:16 schema:19 "
    "requires:1003 comment",
    "pg_available_extensions name:19 default_version installed_version comment",
    "pg_backend_memory_contexts name ident parent level:23 total_bytes:20 total_nblocks:20 free_bytes:20 "
    "free_chunks:20 used_bytes:20",
    "pg_cast oid:26 castsource:26 casttarget:26 castfunc:26 castcontext:18 castmethod:18",
    "pg_class oid:26 relname:19 relnamespace:26 reltype:26 reloftype:26 relowner:26 relam:26 relfilenode:26 "
    "reltablespace:26 relpages:23 reltuples:700 relallvisible:23 reltoastrelid:26 relhasindex:16 relisshared:16 "
    "relpersistence:18 relkind:18 relnatts:21 relchecks:21 relhasrules:16 relhastriggers:16 relhassubclass:16 "
    "relrowsecurity:16 relforcerowsecurity:16 relispopulated:16 relreplident:18 relispartition:16 relrewrite:26 "
    "relfrozenxid:26 relminmxid:26 relacl:1009 reloptions:1009 relpartbound",
    "pg_collation oid:26 collname:19 collnamespace:26 collowner:26 collprovider:18 collisdeterministic:16 "
    "collencoding:23 collcollate collctype colliculocale collversion",
    "pg_config name setting",
    "pg_constraint oid:26 conname:19 connamespace:26 contype:18 condeferrable:16 condeferred:16 convalidated:16 "
    "conrelid:26 contypid:26 conindid:26 conparentid:26 confrelid:26 confupdtype:18 confdeltype:18 confmatchtype:18 "
    "conislocal:16 coninhcount:23 connoinherit:16 conkey:1005 confkey:1005 conpfeqop:1028 conppeqop:1028 "
    "conffeqop:1028 confdelsetcols:1005 conexclop:1028 conbin",
    "pg_conversion oid:26 conname:19 connamespace:26 conowner:26 conforencoding:23 contoencoding:23 conproc:24 "
    "condefault:16",
    "pg_cursors name statement is_holdable:16 is_binary:16 is_scrollable:16 creation_time:1184",
    "pg_database oid:26 datname:19 datdba:26 encoding:23 datlocprovider:18 datistemplate:16 datallowconn:16 "
    "datconnlimit:23 datfrozenxid:26 datminmxid:26 dattablespace:26 datcollate datctype daticulocale datcollversion "
    "datacl:1009",
    "pg_db_role_setting setdatabase:26 setrole:26 setconfig:1009",
    "pg_default_acl oid:26 defaclrole:26 defaclnamespace:26 defaclobjtype:18 defaclacl:1009",
    "pg_depend classid:26 objid:26 objsubid:23 refclassid:26 refobjid:26 refobjsubid:23 deptype:18",
    "pg_description objoid:26 classoid:26 objsubid:23 description",
    "pg_enum oid:26 enumtypid:26 enumsortorder:700 enumlabel:19",
    "pg_event_trigger oid:26 evtname:19 evtevent:19 evtowner:26 evtfoid:26 evtenabled:18 evttags:1009",
    "pg_extension oid:26 extname:19 extowner:26 extnamespace:26 extrelocatable:16 extversion extconfig:1028 "
    "extcondition:1009",
    "pg_file_settings sourcefile sourceline:23 seqno:23 name setting applied:16 error",
    "pg_foreign_data_wrapper oid:26 fdwname:19 fdwowner:26 fdwhandler:26 fdwvalidator:26 fdwacl:1009 fdwoptions:1009",
    "pg_foreign_server oid:26 srvname:19 srvowner:26 srvfdw:26 srvtype srvversion srvacl:1009 srvoptions:1009",
    "pg_foreign_table ftrelid:26 ftserver:26 ftoptions:1009",
    "pg_group groname:19 grosysid:26 grolist:1028",
    "pg_hba_file_rules line_number:23 type database:1009 user_name:1009 address netmask auth_method options:1009 "
    "error",
    "pg_ident_file_mappings line_number:23 map_name sys_name pg_username error",
    "pg_index indexrelid:26 indrelid:26 indnatts:21 indnkeyatts:21 indisunique:16 indnullsnotdistinct:16 "
    "indisprimary:16 indisexclusion:16 indimmediate:16 indisclustered:16 indisvalid:16 indcheckxmin:16 indisready:16 "
    "indislive:16 indisreplident:16 indkey:1005 indcollation:1028 indclass:1028 indoption:1005 indexprs indpred",
    "pg_indexes schemaname:19 tablename:19 indexname:19 tablespace:19 indexdef",
    "pg_inherits inhrelid:26 inhparent:26 inhseqno:23 inhdetachpending:16",
    "pg_init_privs objoid:26 classoid:26 objsubid:23 privtype:18 initprivs:1009",
    "pg_language oid:26 lanname:19 lanowner:26 lanispl:16 lanpltrusted:16 lanplcallfoid:26 laninline:26 "
    "lanvalidator:26 lanacl:1009",
    "pg_largeobject loid:26 pageno:23 data:17",
    "pg_largeobject_metadata oid:26 lomowner:26 lomacl:1009",
    "pg_locks locktype database:26 relation:26 page:23 tuple:21 virtualxid transactionid:26 classid:26 objid:26 "
    "objsubid:21 virtualtransaction pid:23 mode granted:16 fastpath:16 waitstart:1184",
    "pg_matviews schemaname:19 matviewname:19 matviewowner:19 tablespace:19 hasindexes:16 ispopulated:16 definition",
    "pg_namespace oid:26 nspname:19 nspowner:26 nspacl:1009",
    "pg_opclass oid:26 opcmethod:26 opcname:19 opcnamespace:26 opcowner:26 opcfamily:26 opcintype:26 opcdefault:16 "
    "opckeytype:26",
    "pg_operator oid:26 oprname:19 oprnamespace:26 oprowner:26 oprkind:18 oprcanmerge:16 oprcanhash:16 oprleft:26 "
    "oprright:26 oprresult:26 oprcom:26 oprnegate:26 oprcode:24 oprrest:24 oprjoin:24",
    "pg_opfamily oid:26 opfmethod:26 opfname:19 opfnamespace:26 opfowner:26",
    "pg_parameter_acl oid:26 parname paracl:1009",
    "pg_partitioned_table partrelid:26 partstrat:18 partnatts:21 partdefid:26 partattrs:1005 partclass:1028 "
    "partcollation:1028 partexprs",
    "pg_policies schemaname:19 tablename:19 policyname:19 permissive roles:1003 cmd qual with_check",
    "pg_policy oid:26 polname:19 polrelid:26 polcmd:18 polpermissive:16 polroles:1028 polqual polwithcheck",
    "pg_prepared_statements name statement prepare_time:1184 parameter_types:2211 from_sql:16 generic_plans:20 "
    "custom_plans:20",
    "pg_prepared_xacts transaction:26 gid prepared:1184 owner:19 database:19",
    "pg_proc oid:26 proname:19 pronamespace:26 proowner:26 prolang:26 procost:700 prorows:700 provariadic:26 "
    "prosupport:24 prokind:18 prosecdef:16 proleakproof:16 proisstrict:16 proretset:16 provolatile:18 proparallel:18 "
    "pronargs:21 pronargdefaults:21 prorettype:26 proargtypes:1028 proallargtypes:1028 proargmodes:1002 "
    "proargnames:1009 proargdefaults protrftypes:1028 prosrc probin prosqlbody proconfig:1009 proacl:1009",
    "pg_publication oid:26 pubname:19 pubowner:26 puballtables:16 pubinsert:16 pubupdate:16 pubdelete:16 "
    "pubtruncate:16 pubviaroot:16",
    "pg_publication_namespace oid:26 pnpubid:26 pnnspid:26",
    "pg_publication_rel oid:26 prpubid:26 prrelid:26 prqual prattrs:1005",
    "pg_publication_tables pubname:19 schemaname:19 tablename:19 attnames:1003 rowfilter",
    "pg_range rngtypid:26 rngsubtype:26 rngmultitypid:26 rngcollation:26 rngsubopc:26 rngcanonical:24 rngsubdiff:24",
    "pg_replication_origin roident:26 roname",
    "pg_replication_origin_status local_id:26 external_id remote_lsn local_lsn",
    "pg_replication_slots slot_name:19 plugin:19 slot_type datoid:26 database:19 temporary:16 active:16 active_pid:23 "
    "xmin:26 catalog_xmin:26 restart_lsn confirmed_flush_lsn wal_status safe_wal_size:20 two_phase:16",
    "pg_rewrite oid:26 rulename:19 ev_class:26 ev_type:18 ev_enabled:18 is_instead:16 ev_qual ev_action",
    "pg_roles rolname:19 rolsuper:16 rolinherit:16 rolcreaterole:16 rolcreatedb:16 rolcanlogin:16 rolreplication:16 "
    "rolconnlimit:23 rolpassword rolvaliduntil:1184 rolbypassrls:16 rolconfig:1009 oid:26",
    "pg_rules schemaname:19 tablename:19 rulename:19 definition",
    "pg_seclabel objoid:26 classoid:26 objsubid:23 provider label",
    "pg_seclabels objoid:26 classoid:26 objsubid:23 objtype objnamespace:26 objname provider label",
    "pg_sequence seqrelid:26 seqtypid:26 seqstart:20 seqincrement:20 seqmax:20 seqmin:20 seqcache:20 seqcycle:16",
    "pg_sequences schemaname:19 sequencename:19 sequenceowner:19 data_type:2206 start_value:20 min_value:20 "
    "max_value:20 increment_by:20 cycle:16 cache_size:20 last_value:20",
    "pg_settings name setting unit category short_desc extra_desc context vartype source min_val max_val "
    "enumvals:1009 boot_val reset_val sourcefile sourceline:23 pending_restart:16",
    "pg_shadow usename:19 usesysid:26 usecreatedb:16 usesuper:16 userepl:16 usebypassrls:16 passwd valuntil:1184 "
    "useconfig:1009",
    "pg_shdepend dbid:26 classid:26 objid:26 objsubid:23 refclassid:26 refobjid:26 deptype:18",
    "pg_shdescription objoid:26 classoid:26 description",
    "pg_shmem_allocations name off:20 size:20 allocated_size:20",
    "pg_shseclabel objoid:26 classoid:26 provider label",
    "pg_stat_activity datid:26 datname:19 pid:23 leader_pid:23 usesysid:26 usename:19 application_name client_addr "
    "client_hostname client_port:23 backend_start:1184 xact_start:1184 query_start:1184 state_change:1184 "
    "wait_event_type wait_event state backend_xid:26 backend_xmin:26 query_id:20 query backend_type",
    "pg_stat_all_indexes relid:26 indexrelid:26 schemaname:19 relname:19 indexrelname:19 idx_scan:20 idx_tup_read:20 "
    "idx_tup_fetch:20",
    "pg_stat_all_tables relid:26 schemaname:19 relname:19 seq_scan:20 seq_tup_read:20 idx_scan:20 idx_tup_fetch:20 "
    "n_tup_ins:20 n_tup_upd:20 n_tup_del:20 n_tup_hot_upd:20 n_live_tup:20 n_dead_tup:20 n_mod_since_analyze:20 "
    "n_ins_since_vacuum:20 last_vacuum:1184 last_autovacuum:1184 last_analyze:1184 last_autoanalyze:1184 "
    "vacuum_count:20 autovacuum_count:20 analyze_count:20 autoanalyze_count:20",
    "pg_stat_archiver archived_count:20 last_archived_wal last_archived_time:1184 failed_count:20 last_failed_wal "
    "last_failed_time:1184 stats_reset:1184",
    "pg_stat_bgwriter checkpoints_timed:20 checkpoints_req:20 checkpoint_write_time:701 checkpoint_sync_time:701 "
    "buffers_checkpoint:20 buffers_clean:20 maxwritten_clean:20 buffers_backend:20 buffers_backend_fsync:20 "
    "buffers_alloc:20 stats_reset:1184",
    "pg_stat_database datid:26 datname:19 numbackends:23 xact_commit:20 xact_rollback:20 blks_read:20 blks_hit:20 "
    "tup_returned:20 tup_fetched:20 tup_inserted:20 tup_updated:20 tup_deleted:20 conflicts:20 temp_files:20 "
    "temp_bytes:20 deadlocks:20 checksum_failures:20 checksum_last_failure:1184 blk_read_time:701 blk_write_time:701 "
    "session_time:701 active_time:701 idle_in_transaction_time:701 sessions:20 sessions_abandoned:20 "
    "sessions_fatal:20 sessions_killed:20 stats_reset:1184",
    "pg_stat_database_conflicts datid:26 datname:19 confl_tablespace:20 confl_lock:20 confl_snapshot:20 "
    "confl_bufferpin:20 confl_deadlock:20",
    "pg_stat_gssapi pid:23 gss_authenticated:16 principal encrypted:16",
    "pg_stat_progress_analyze pid:23 datid:26 datname:19 relid:26 phase sample_blks_total:20 sample_blks_scanned:20 "
    "ext_stats_total:20 ext_stats_computed:20 child_tables_total:20 child_tables_done:20 current_child_table_relid:26",
    "pg_stat_progress_basebackup pid:23 phase backup_total:20 backup_streamed:20 tablespaces_total:20 "
    "tablespaces_streamed:20",
    "pg_stat_progress_cluster pid:23 datid:26 datname:19 relid:26 command phase cluster_index_relid:26 "
    "heap_tuples_scanned:20 heap_tuples_written:20 heap_blks_total:20 heap_blks_scanned:20 index_rebuild_count:20",
    "pg_stat_progress_copy pid:23 datid:26 datname:19 relid:26 command type bytes_processed:20 bytes_total:20 "
    "tuples_processed:20 tuples_excluded:20",
    "pg_stat_progress_create_index pid:23 datid:26 datname:19 relid:26 index_relid:26 command phase lockers_total:20 "
    "lockers_done:20 current_locker_pid:20 blocks_total:20 blocks_done:20 tuples_total:20 tuples_done:20 "
    "partitions_total:20 partitions_done:20",
    "pg_stat_progress_vacuum pid:23 datid:26 datname:19 relid:26 phase heap_blks_total:20 heap_blks_scanned:20 "
    "heap_blks_vacuumed:20 index_vacuum_count:20 max_dead_tuples:20 num_dead_tuples:20",
    "pg_stat_recovery_prefetch stats_reset:1184 prefetch:20 hit:20 skip_init:20 skip_new:20 skip_fpw:20 skip_rep:20 "
    "wal_distance:23 block_distance:23 io_depth:23",
    "pg_stat_replication pid:23 usesysid:26 usename:19 application_name client_addr client_hostname client_port:23 "
    "backend_start:1184 backend_xmin:26 state sent_lsn write_lsn flush_lsn replay_lsn write_lag:1186 flush_lag:1186 "
    "replay_lag:1186 sync_priority:23 sync_state reply_time:1184",
    "pg_stat_replication_slots slot_name spill_txns:20 spill_count:20 spill_bytes:20 stream_txns:20 stream_count:20 "
    "stream_bytes:20 total_txns:20 total_bytes:20 stats_reset:1184",
    "pg_stat_slru name blks_zeroed:20 blks_hit:20 blks_read:20 blks_written:20 blks_exists:20 flushes:20 truncates:20 "
    "stats_reset:1184",
    "pg_stat_ssl pid:23 ssl:16 version cipher bits:23 client_dn client_serial:1700 issuer_dn",
    "pg_stat_subscription subid:26 subname:19 pid:23 relid:26 received_lsn last_msg_send_time:1184 "
    "last_msg_receipt_time:1184 latest_end_lsn latest_end_time:1184",
    "pg_stat_subscription_stats subid:26 subname:19 apply_error_count:20 sync_error_count:20 stats_reset:1184",
    "pg_stat_sys_indexes =pg_stat_all_indexes",
    "pg_stat_sys_tables =pg_stat_all_tables",
    "pg_stat_user_functions funcid:26 schemaname:19 funcname:19 calls:20 total_time:701 self_time:701",
    "pg_stat_user_indexes =pg_stat_all_indexes",
    "pg_stat_user_tables =pg_stat_all_tables",
    "pg_stat_wal wal_records:20 wal_fpi:20 wal_bytes:1700 wal_buffers_full:20 wal_write:20 wal_sync:20 "
    "wal_write_time:701 wal_sync_time:701 stats_reset:1184",
    "pg_stat_wal_receiver pid:23 status receive_start_lsn receive_start_tli:23 written_lsn flushed_lsn "
    "received_tli:23 last_msg_send_time:1184 last_msg_receipt_time:1184 latest_end_lsn latest_end_time:1184 slot_name "
    "sender_host sender_port:23 conninfo",
    "pg_stat_xact_all_tables relid:26 schemaname:19 relname:19 seq_scan:20 seq_tup_read:20 idx_scan:20 "
    "idx_tup_fetch:20 n_tup_ins:20 n_tup_upd:20 n_tup_del:20 n_tup_hot_upd:20",
    "pg_stat_xact_sys_tables =pg_stat_xact_all_tables",
    "pg_stat_xact_user_functions =pg_stat_user_functions",
    "pg_stat_xact_user_tables =pg_stat_xact_all_tables",
    "pg_statio_all_indexes relid:26 indexrelid:26 schemaname:19 relname:19 indexrelname:19 idx_blks_read:20 "
    "idx_blks_hit:20",
    "pg_statio_all_sequences relid:26 schemaname:19 relname:19 blks_read:20 blks_hit:20",
    "pg_statio_all_tables relid:26 schemaname:19 relname:19 heap_blks_read:20 heap_blks_hit:20 idx_blks_read:20 "
    "idx_blks_hit:20 toast_blks_read:20 toast_blks_hit:20 tidx_blks_read:20 tidx_blks_hit:20",
    "pg_statio_sys_indexes =pg_statio_all_indexes",
    "pg_statio_sys_sequences =pg_statio_all_sequences",
    "pg_statio_sys_tables =pg_statio_all_tables",
    "pg_statio_user_indexes =pg_statio_all_indexes",
    "pg_statio_user_sequences =pg_statio_all_sequences",
    "pg_statio_user_tables =pg_statio_all_tables",
    "pg_statistic starelid:26 staattnum:21 stainherit:16 stanullfrac:700 stawidth:23 stadistinct:700 stakind1:21 "
    "stakind2:21 stakind3:21 stakind4:21 stakind5:21 staop1:26 staop2:26 staop3:26 staop4:26 staop5:26 stacoll1:26 "
    "stacoll2:26 stacoll3:26 stacoll4:26 stacoll5:26 stanumbers1:1021 stanumbers2:1021 stanumbers3:1021 "
    "stanumbers4:1021 stanumbers5:1021 stavalues1:1009 stavalues2:1009 stavalues3:1009 stavalues4:1009 "
    "stavalues5:1009",
    "pg_statistic_ext oid:26 stxrelid:26 stxname:19 stxnamespace:26 stxowner:26 stxstattarget:23 stxkeys:1005 "
    "stxkind:1002 stxexprs",
    "pg_statistic_ext_data stxoid:26 stxdinherit:16 stxdndistinct stxddependencies stxdmcv stxdexpr:1009",
    "pg_stats schemaname:19 tablename:19 attname:19 inherited:16 null_frac:700 avg_width:23 n_distinct:700 "
    "most_common_vals:1009 most_common_freqs:1021 histogram_bounds:1009 correlation:700 most_common_elems:1009 "
    "most_common_elem_freqs:1021 elem_count_histogram:1021",
    "pg_stats_ext schemaname:19 tablename:19 statistics_schemaname:19 statistics_name:19 statistics_owner:19 "
    "attnames:1003 exprs:1009 kinds:1002 inherited:16 n_distinct dependencies most_common_vals:1009 "
    "most_common_val_nulls:1000 most_common_freqs:1022 most_common_base_freqs:1022",
    "pg_stats_ext_exprs schemaname:19 tablename:19 statistics_schemaname:19 statistics_name:19 statistics_owner:19 "
    "expr inherited:16 null_frac:700 avg_width:23 n_distinct:700 most_common_vals:1009 most_common_freqs:1021 "
    "histogram_bounds:1009 correlation:700 most_common_elems:1009 most_common_elem_freqs:1021 "
    "elem_count_histogram:1021",
    "pg_subscription oid:26 subdbid:26 subskiplsn subname:19 subowner:26 subenabled:16 subbinary:16 substream:16 "
    "subtwophasestate:18 subdisableonerr:16 subconninfo subslotname:19 subsynccommit subpublications:1009",
    "pg_subscription_rel srsubid:26 srrelid:26 srsubstate:18 srsublsn",
    "pg_tables schemaname:19 tablename:19 tableowner:19 tablespace:19 hasindexes:16 hasrules:16 hastriggers:16 "
    "rowsecurity:16",
    "pg_tablespace oid:26 spcname:19 spcowner:26 spcacl:1009 spcoptions:1009",
    "pg_timezone_abbrevs abbrev utc_offset:1186 is_dst:16",
    "pg_timezone_names name abbrev utc_offset:1186 is_dst:16",
    "pg_transform oid:26 trftype:26 trflang:26 trffromsql:24 trftosql:24",
    "pg_trigger oid:26 tgrelid:26 tgparentid:26 tgname:19 tgfoid:26 tgtype:21 tgenabled:18 tgisinternal:16 "
    "tgconstrrelid:26 tgconstrindid:26 tgconstraint:26 tgdeferrable:16 tginitdeferred:16 tgnargs:21 tgattr:1005 "
    "tgargs:17 tgqual tgoldtable:19 tgnewtable:19",
    "pg_ts_config oid:26 cfgname:19 cfgnamespace:26 cfgowner:26 cfgparser:26",
    "pg_ts_config_map mapcfg:26 maptokentype:23 mapseqno:23 mapdict:26",
    "pg_ts_dict oid:26 dictname:19 dictnamespace:26 dictowner:26 dicttemplate:26 dictinitoption",
    "pg_ts_parser oid:26 prsname:19 prsnamespace:26 prsstart:24 prstoken:24 prsend:24 prsheadline:24 prslextype:24",
    "pg_ts_template oid:26 tmplname:19 tmplnamespace:26 tmplinit:24 tmpllexize:24",
    "pg_type oid:26 typname:19 typnamespace:26 typowner:26 typlen:21 typbyval:16 typtype:18 typcategory:18 "
    "typispreferred:16 typisdefined:16 typdelim:18 typrelid:26 typsubscript:24 typelem:26 typarray:26 typinput:24 "
    "typoutput:24 typreceive:24 typsend:24 typmodin:24 typmodout:24 typanalyze:24 typalign:18 typstorage:18 "
    "typnotnull:16 typbasetype:26 typtypmod:23 typndims:23 typcollation:26 typdefaultbin typdefault typacl:1009",
    "pg_user =pg_shadow",
    "pg_user_mapping oid:26 umuser:26 umserver:26 umoptions:1009",
    "pg_user_mappings umid:26 srvid:26 srvname:19 umuser:26 usename:19 umoptions:1009",
    "pg_views schemaname:19 viewname:19 viewowner:19 definition",
};
// NOLINTEND(bugprone-suspicious-missing-comma)

}  // namespace

std::span<const std::string_view> catalog_relations() {
    return relation_lines;
}

}  // namespace weir::pgsql::detail
