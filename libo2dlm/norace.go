// SPDX-License-Identifier: Apache-2.0

//go:build !race

package libo2dlm

import "github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"

func raceSync(*lockfd.Name) {}
