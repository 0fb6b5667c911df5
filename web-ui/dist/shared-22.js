import{a as d}from"./shared-47.js";import{c as a,d as u}from"./shared-19.js";import{s as p}from"./shared-1.js";var m={csv:"text/csv",ndjson:"application/x-ndjson",json:"application/json"};function e(t){let n=/^ *[=+\-@\t\r\n]|^(0\d+|\d{16,}|\d+[eE]\d+)$/.test(t)?`'${t}`:t;return n!==""&&!/[",;\t\r\n]/.test(n)&&!n.startsWith(" ")&&!n.endsWith(" ")?n:`"${n.replaceAll('"','""')}"`}function $(t){return t==="null"?"":t.startsWith('"')?e(p(t)):t.startsWith("{")||t.startsWith("[")?e(t):t}var y=t=>`${t.length===1&&t[0]==="null"?'""':t.map($).join(",")}\r
`;function*g({columns:t,rows:n},i){let r=u(t).map(s=>s.name),o=r.map(s=>JSON.stringify(s));i==="csv"&&(yield`\uFEFF${r.map(e).join(",")}\r
`),i==="json"&&(yield"[");for(let s=0;s<n.length;s++){let l=a(n[s]);if(i==="csv")yield y(l);else{let c=`{${l.map((f,j)=>`${o[j]}:${f}`).join(",")}}`;yield i==="ndjson"?`${c}
`:`${s>0?",":""}
${c}`}}i==="json"&&(yield`
]
`)}function v(t,n,i){let r=[],o=[];for(let s of g(t,n))o.push(s),o.length===5e3&&(r.push(new Blob(o)),o=[]);d(new Blob([...r,...o],{type:m[n]}),`${i}.${n}`)}export{y as a,v as b};
