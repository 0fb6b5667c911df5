// Saves, changes and deletes rows with GORM, and prints what each step gives. orms.py compares that with PostgreSQL.
package main

import (
	"errors"
	"fmt"
	"os"

	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/clause"
	"gorm.io/gorm/logger"
)

type Account struct {
	ID      int32 `gorm:"primaryKey;autoIncrement:false"`
	Name    string
	Credits int32
	Level   int16 `gorm:"default:1"`
}

func main() {
	db, err := gorm.Open(postgres.Open(os.Args[1]), &gorm.Config{TranslateError: true, Logger: logger.Discard})
	if err == nil {
		err = db.AutoMigrate(&Account{})
	}
	if err != nil {
		panic(err)
	}
	show := func(done *gorm.DB) {
		var all []Account
		read := db.Order("id").Find(&all)
		fmt.Println(done.RowsAffected, done.Error == nil, errors.Is(done.Error, gorm.ErrDuplicatedKey), read.Error, all)
	}
	show(db.Create([]Account{{1, "ann", 10, 0}, {2, "bob", 20, 3}}))
	show(db.Create(&Account{ID: 1}))
	var row Account
	fmt.Println(db.Transaction(func(tx *gorm.DB) error {
		tx.Clauses(clause.Locking{Strength: "UPDATE"}).First(&row)
		row.Credits += 5
		return tx.Save(&row).Error
	}))
	show(db.Save(&Account{3, "cy", 30, 2}))
	show(db.Model(&row).Clauses(clause.Returning{}).Update("credits", gorm.Expr("credits * ?", 2)))
	fmt.Println(row)
	show(db.Clauses(clause.OnConflict{UpdateAll: true}).Create(&Account{2, "bo", 21, 4}))
	show(db.Delete(&Account{}, 3))
	show(db.Session(&gorm.Session{SkipDefaultTransaction: true}).Where("credits < ?", 25).Delete(&Account{}))
}
