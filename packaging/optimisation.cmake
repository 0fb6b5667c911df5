# How far the release build optimises each file. tests/bench/last_release.py shows what a change here costs.
#
#   hot    -O2   it works on each value or byte of events and rows; this is every file that is not listed below
#   warm   -O1   it runs for each request, batch or query, and compiles in three quarters of the time
#   cold   -Og   it runs for a definition, a command or a timer, and compiles in half of the time
#
# Each line has a heat and a regular expression for the start of "room/file". The first line that matches counts.
set(heats_of_files
  "hot  cli/(produce/|client/(pipe|raw_json|rows))"
  "warm cli/bench/"
  "hot  planner/(refresh|table_key)"
  "warm sql/(bound_sql|on_conflict|result_key|script|served_query|stream_scope|view_shape|parse/(cursor|foreign_tokens|parse[.]|row_change))"
  "warm statement/(copy_in|execute|freshness|held_|visible)"
  "warm statement/(detail/account|defining/change|refreshing/refresh_run|reading/(gather|placement|plain_views|query_health|read))"
  "warm statement/writing/(insert|returning|row_events|table_|update)"
  "cold (alert|archive|catalog|cli|connection|definitions|doctor|login|planner|pushdown|server|sql|statement)/"
  "cold adapters/(kafka_cluster|postgres_tables|detail/postgres_probe|files/(aws_|catalog_|expired_|iceberg_|manifests|rest_|s3|table_))"
  "cold apply/(altering|defining|erasing|undo)/"
  "cold cluster/(changes|cluster_view|commands|controller|directory|founding|hello|members|report|roster|shard_|token_secrets)"
  "cold connect/(archiver|connectors|source_faults|detail/(archive_|calls|copies|declared|mirrors|model|renamed|restored|source_|stat))"
  "cold connect/worker/(archive_job|mirrors/(migration_plan|mirror_columns|source_tables)|topics/topic_(groups|schemas))"
  "cold http/(registry/|serving/(description|embedded_route|tokens_route)|starting_server)"
  "cold http/routes/(cluster|config|dashboards|groups|history|iceberg|keys|login|objects|page|plan|proposal|resend|search|streams|undo|unpack)"
  "cold kafka/detail/(assignors|catalog_topics|classic_|consumer_|moving_|shown_|survey|tables|topics)"
  "cold kafka/requests/(acls|change_topics|configs|consumer_heartbeat|delete_|describe_|members|reassignments|sasl)"
  "warm (adapters|apply|auth|binder|cluster|connect|consensus|durable|feed|kafka|log|net|obs|pgsql|replica|shard|tls)/")
set(warm_options -O1)
set(cold_options -Og -Wno-maybe-uninitialized)  # with so little optimisation, g++ 12 gives that warning where it is wrong

# Few rooms catch a library's exceptions. The others compile in a sixth less without them.
set(catching_rooms obs adapters connect)

# Files that are compiled together share the work on headers and templates. More of them would need more memory than
# packaging/compile.sh gives to a job.
set(batch_files_max 24)

# sort_by_heat(ROOM a.cc ...) sets hot_sources, warm_sources and cold_sources. In other builds, all files are hot.
function(sort_by_heat room)
  foreach(heat IN ITEMS hot warm cold)
    set(${heat}_sources "")
  endforeach()
  foreach(file IN LISTS ARGN)
    set(heat hot)
    foreach(line IN LISTS heats_of_files)
      string(REGEX MATCH "^([a-z]+) +(.*)" line "${line}")
      set(heat_of_line ${CMAKE_MATCH_1})
      if(is_release AND "${room}/${file}" MATCHES "^${CMAKE_MATCH_2}")
        set(heat ${heat_of_line})
        break()
      endif()
    endforeach()
    list(APPEND ${heat}_sources ${file})
  endforeach()
  return(PROPAGATE hot_sources warm_sources cold_sources)
endfunction()

# Gives a target as few batches as it can have, and all of the same size.
function(even_batches target)
  get_target_property(sources ${target} SOURCES)
  list(FILTER sources INCLUDE REGEX "[.]cc$")
  list(LENGTH sources files)
  if(files GREATER 0)
    math(EXPR batches "(${files} + ${batch_files_max} - 1) / ${batch_files_max}")
    math(EXPR size "(${files} + ${batches} - 1) / ${batches}")
    set_target_properties(${target} PROPERTIES UNITY_BUILD_BATCH_SIZE ${size})
  endif()
endfunction()

# Each object has its own copy of the templates that it uses, and the linker keeps the first that it meets. So a program
# is linked with the hot objects in front, or their loops would call the copies of cold ones.
function(link_hot_objects_first program)
  get_property(hot GLOBAL PROPERTY WEIR_hot_OBJECTS)
  get_property(warm GLOBAL PROPERTY WEIR_warm_OBJECTS)
  if(is_release)
    target_sources(${program} PRIVATE ${hot} ${warm})
  endif()
endfunction()
