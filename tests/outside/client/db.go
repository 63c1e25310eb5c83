// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/o2cb-go/o2cb/tests/outside/history"
)

const (
	database = "postgres://postgres:outside@" + dbAddress + "/postgres?sslmode=disable&connect_timeout=2"
	// requestLimit is when a client gives up a request and tries the next one.
	requestLimit = 5 * time.Second
)

// writeRows inserts numbered rows, each in its own transaction.
func writeRows() error {
	var conn *pgconn.PgConn
	insert := func(number string) (err error) {
		ctx, cancel := context.WithTimeout(context.Background(), requestLimit)
		defer cancel()
		if conn == nil {
			if conn, err = pgconn.Connect(ctx, database); err != nil {
				return err
			}
		}
		if _, err = conn.Exec(ctx, "insert into ledger values ("+number+")").ReadAll(); err != nil {
			conn.Close(ctx)
			conn = nil
		}
		return err
	}
	for i := 1; ; i++ {
		number := strconv.Itoa(i)
		emit(outcome(history.DB, number, insert(number)))
		time.Sleep(400 * time.Millisecond)
	}
}

func printRows() error {
	ctx := context.Background()
	conn, err := pgconn.Connect(ctx, database)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	result := conn.ExecParams(ctx, "select number from ledger", nil, nil, nil, nil).Read()
	var lines []byte
	for _, row := range result.Rows {
		lines = append(append(lines, row[0]...), '\n')
	}
	fmt.Print(string(lines))
	return result.Err
}
