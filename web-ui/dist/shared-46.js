import{a as $}from"./shared-72.js";import{c as m,d as f}from"./shared-43.js";import{e as u,g as d}from"./shared-5.js";import{m as c}from"./shared-8.js";var y={csv:"text/csv",ndjson:"application/x-ndjson",json:"application/json"};function l(t){let n=/^ *[=+\-@\t\r\n]|^(0\d+|\d{16,}|\d+[eE]\d+)$/.test(t)?`'${t}`:t;return n!==""&&!/[",;\t\r\n]/.test(n)&&!n.startsWith(" ")&&!n.endsWith(" ")?n:`"${n.replaceAll('"','""')}"`}function g(t){return t==="null"?"":t.startsWith('"')?l(c(t)):t.startsWith("{")||t.startsWith("[")?l(t):t}var b=t=>`${t.length===1&&t[0]==="null"?'""':t.map(g).join(",")}\r
`;function x(t){let n=t.map(s=>s.bucket?u(s,[]):void 0);return(s,e)=>{let r=n[e],o=r&&r.unit!=="minute"&&s.startsWith('"')&&d({...r,unit:"day"},c(s));return o?`"${o}"`:s}}function*v({columns:t,rows:n},s){let e=f(t).map(i=>i.name),r=e.map(i=>JSON.stringify(i)),o=x(t);s==="csv"&&(yield`\uFEFF${e.map(l).join(",")}\r
`),s==="json"&&(yield"[");for(let i=0;i<n.length;i++){let a=m(n[i]);if(s==="csv")yield b(a.map(o));else{let p=`{${a.map((h,j)=>`${r[j]}:${h}`).join(",")}}`;yield s==="ndjson"?`${p}
`:`${i>0?",":""}
${p}`}}s==="json"&&(yield`
]
`)}function E(t,n,s){let e=[],r=[];for(let o of v(t,n))r.push(o),r.length===5e3&&(e.push(new Blob(r)),r=[]);$(new Blob([...e,...r],{type:y[n]}),`${s}.${n}`)}export{b as a,E as b};
