import{R as t,U as n,W as s}from"./shared-8.js";var i=`SELECT name, about, link, subject_kind, subject, silenced, min(object) AS object, count(object) AS objects,
  arg_min(message, coalesce(object, '')) AS message
FROM (SELECT *, 0 AS silenced FROM sys.conditions UNION ALL SELECT *, 1 FROM sys.silenced_conditions) c
GROUP BY 1, 2, 3, 4, 5, 6, iif(about IS NULL, '', c.object) ORDER BY silenced, about IS NULL, 1, 7`;async function c(o){let e=await t(i,{signal:o});return{faults:n(e),doubt:e.warnings?.[0]}}var a=()=>s(c,5e3);export{c as a,a as b};
