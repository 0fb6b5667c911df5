"""Tables from programs that do not escape quotes, or whose header is too short."""
from support.harness import Server


def declare(server, table):
    told = server.cli("produce", "offers", "--format", "csv", "--declare", input=table.encode())
    return told.returncode, told.stderr.decode()


def test_csv_quotes_around_a_first_word_are_kept():
    with Server() as server:
        code, said = declare(server, 'n;name;price\n1;"Best"  offer;5\n2;"plain" ;6\n3;"a "b" c";7\n4;"a;b" c;8\n'
                                     '5;"short" row\n6;"12"x;9\n')
        assert code == 7 and "text after a closing quote" in said, said
        assert server.sql("SELECT n, name, price FROM offers ORDER BY n") == [
            [1, '"Best"  offer', 5], [2, "plain", 6], [6, '"12"x', 9]]


def test_csv_quotes_that_join_rows_are_reported():
    with Server() as server:
        code, said = declare(server, 'n,name,price\n1,"two\nlines, of text",5\n2,"Pipe,6\n3,Nut,7\n4,Bolt 5",8\n')
        assert code == 0 and "line 4: a quoted field joins 3 lines" in said and "lines 4 and 6" in said, said


def test_csv_quotes_no_stream_is_declared_from_malformed_rows_alone():
    with Server() as server:
        rows = "1,2.5,0\n2,3.5,0\n"
        code, said = declare(server, "n,price\n" + rows)
        assert code == 1 and "header lacks a name" in said and "nothing was created" in said, said
        assert declare(server, "n,price,flag\n" + rows)[0] == 0
        assert server.sql("SELECT price FROM offers ORDER BY n") == [[2.5], [3.5]]
