import{s as _}from"./shared-8.js";var d=[3,5,8,12,20],[$,u]=[`WITH _points AS (
`,`
), _ranks AS (`];function f(s,e,a,c,{count:E,order:S}){let n=_(a),[o]=c,i=S==="lowest",L=S==="busiest"?"sum(_events)":`${o.combine==="sum"?"sum":i?"min":"max"}(${o.name})`,R=`2 ${i?"ASC":"DESC"} NULLS LAST, 1`,h=c.map(({name:t,combine:r})=>r&&!(r==="sum"&&i)?`${r}(${t}) AS ${t}`:`max(${t}) FILTER (WHERE _is_chosen) AS ${t}`);return`${$}${s}${u}
SELECT ${n}, ${e?`${L} AS _score FROM _points GROUP BY 1`:`${o.name} AS _score FROM _points`}
), _chosen AS (
SELECT ${n}, _score FROM _ranks ORDER BY ${R} LIMIT ${E}
)
SELECT ${e?"time, ":""}iif(_is_chosen, ${n}, (SELECT '(' || (count(*) - ${E}) || ' others)' FROM _ranks)) AS ${n}, ${h.join(", ")}
FROM (SELECT *, iif(${n} IS NULL, EXISTS (SELECT 1 FROM _chosen WHERE ${n} IS NULL), ${n} IN (SELECT ${n} FROM _chosen WHERE ${n} IS NOT NULL)) AS _is_chosen FROM _points)
${e?"GROUP BY 1, 2 ORDER BY 1":`GROUP BY 1 ORDER BY count_if(_is_chosen) DESC, ${R}`}`}function C(s){let e=s.lastIndexOf(u);return s.startsWith($)&&e>0?[$.length,e]:void 0}var I=s=>Number(/^\((\d+) others\)$/.exec(s)?.[1]??0);export{d as a,f as b,C as c,I as d};
