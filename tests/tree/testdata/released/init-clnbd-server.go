// SPDX-License-Identifier: Apache-2.0

// Code generated from 9bae211 by make baseline; DO NOT EDIT.

package released

import (
	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/server"
)

var _ func(s config.Server) string = server.Clients
var _ func(text string) string = server.Resource
var _ func(s config.Server, allow string) string = server.Text
